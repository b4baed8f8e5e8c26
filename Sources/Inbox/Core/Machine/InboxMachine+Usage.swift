import Base
import RangeAPI

/// Charges records, wills and streams to their tenants. Queues and bodies charge themselves.
extension InboxMachine {
    /// A record's slots in the hash table and the timer queue.
    private static var slotBytes: Int { 16 }
    /// The allocator's padding of its names, and a typical login.
    private static var paddingBytes: Int { 16 }

    /// The charged memory that `recordBytes` does not include.
    package var partBytes: Int {
        let charged = tenantCounts.reduce(0) {
            $0 + $1.line.amounts.memoryBytes + $1.line.amounts.indexBytes
        }
        return charged - sessions.count * (MemoryLayout<Session>.stride + Self.slotBytes)
    }

    /// Adds or removes the charge for a record, with its will, its stream and its hand-over.
    func countRecord(_ index: Int32, _ sign: Int) {
        let session = sessions[index]
        let names = session.pointee.bytes.clientID.count + session.pointee.bytes.principal.count
        line(index).amounts.memoryBytes +=
            sign * (MemoryLayout<Session>.stride + Self.slotBytes + Self.paddingBytes + names)
        if let will = session.pointee.bytes.will { count(will, of: index, sign) }
        guard let extras = session.pointee.extras else { return }
        count(streamBytes: sign * (extras.stream?.chargedBytes ?? 0), of: index)
        if let handOver = extras.handOver { count(handOver, of: index, sign) }
    }

    func replaceHandOver(of index: Int32, with handOver: HandOver?) {
        if let old = extras(index).handOver { count(old, of: index, -1) }
        extras(index).handOver = handOver
        if let handOver { count(handOver, of: index, 1) }
    }

    /// Like a stream, it takes nothing of its tenant's share. That could keep its messages out of
    /// their groups.
    private func count(_ handOver: HandOver, of index: Int32, _ sign: Int) {
        count(streamBytes: sign * Int(handOver.backlog.bytes), of: index)
    }

    func setPrincipal(_ principal: [UInt8], of index: Int32) {
        let change = principal.count - sessions[index].pointee.bytes.principal.count
        if change != 0 { line(index).amounts.memoryBytes += change }
        sessions[index].pointee.bytes.setPrincipal(principal)
    }

    func setWill(_ will: WillState?, of index: Int32) {
        if let old = sessions[index].pointee.bytes.will { count(old, of: index, -1) }
        sessions[index].pointee.bytes.will = will
        if let will { count(will, of: index, 1) }
    }

    private func count(_ will: WillState, of index: Int32, _ sign: Int) {
        line(index).amounts.memoryBytes += sign * MemoryLayout<WillState>.size
        line(index).amounts.otherDiskBytes += sign * Int(will.byteCount)
    }

    /// A partition is charged when a segment ends, not for each message.
    func charge(_ log: StreamLog, of index: Int32) {
        let bytes = Int(log.bytes - log.open.bytes)
        count(streamBytes: bytes - exchange(&log.chargedBytes, with: bytes), of: index)
    }

    private func count(streamBytes: Int, of index: Int32) {
        line(index).amounts.otherDiskBytes += streamBytes
        line(index).amounts.streamBytes += streamBytes
    }
}
