import Base
import CLinux

/// A part of a connection's output, which refers to bytes in a pooled block or a shared block.
///
/// ```
///   chain:  pooled [start ..< end] -> shared [start ..< end] -> pooled ...
/// ```
/// Two pooled segments may use the same block, because output that follows a large shared payload
/// continues in the block that precedes the payload. The later segment then owns the block, since
/// segments are released in order.
struct OutputSegment {
    var base: UnsafeMutableRawPointer
    /// Bytes still to send: `start ..< end` from `base`.
    var start: Int32
    var end: Int32
    /// The size of the pooled block in bytes, or 0 for a shared block.
    var capacity: Int32
    var next: Int32
    /// For a shared segment, the preceding pooled segment whose block has free space, or -1.
    var spare: Int32
    var isOwner: Bool
    /// True if the segment holds final wire bytes, as opposed to plaintext that TLS has yet to
    /// encrypt. Such a segment has its own block, to which nothing more is appended.
    var isSealed = false
    /// Address of the shared block, or 0.
    var shared: UInt

    /// The number of bytes that can still be appended to the segment.
    var room: Int { Int(capacity) &- Int(end) }

    /// See `WriteSchedule`.
    var isBroadcast: Bool {
        shared != 0 && end >= WriteSchedule.broadcastBytesMin
            && SharedBlock(address: shared).references > WriteSchedule.broadcastReferences
    }
}

/// Output is appended to pooled blocks during a turn and flushed once at the end of the turn.
extension EventLoop {
    /// The maximum number of parts in one vectored send.
    static var partsPerSend: Int { 64 }
    /// Shared ranges of up to this many bytes are copied, which is cheaper than a separate segment.
    private static var shareMin: Int { 1024 }
    /// The largest block that is allocated speculatively.
    private static var blockMax: Int { 64 * 1024 }

    /// The number of bytes queued on a connection that the kernel has not accepted yet.
    package func outputCount(_ connection: ConnectionID) -> Int {
        guard let record = table.find(connection) else { return 0 }
        guard record.pointee.flags.contains(.hasGap) else { return record.pointee.outputCount }
        return countAroundGap(record)
    }

    /// The memory that a connection's output holds, apart from shared blocks. Nil unless the output
    /// is waiting for the peer.
    package func stalledOutputBytes(_ connection: ConnectionID) -> Int? {
        guard let record = table.find(connection), record.pointee.outputCount > 0,
            record.pointee.flags.contains(.writeBlocked)
                || record.pointee.outputCount > options.outputLow
        else { return nil }
        var bytes = outputCount(connection) - record.pointee.outputCount
        var next = record.pointee.outputHead
        while next >= 0 {
            let segment = segments[pointer: next].pointee
            if segment.isOwner { bytes += BlockPool.capacity(holding: Int(segment.capacity)) }
            bytes += MemoryLayout<OutputSegment>.stride
            next = segment.next
        }
        return bytes
    }

    /// The index that the handler assigned to a connection, or -1 until it is set.
    package func slot(of connection: ConnectionID) -> Int32 {
        table.find(connection)?.pointee.slot ?? -1
    }

    package func setSlot(_ connection: ConnectionID, _ slot: Int32) {
        table.find(connection)?.pointee.slot = slot
    }

    /// Whether the connection has been announced to the handler and is not closing.
    package func isOpen(_ connection: ConnectionID) -> Bool { findOpen(connection) != nil }

    func findOpen(_ id: ConnectionID) -> UnsafeMutablePointer<ConnectionRecord>? {
        guard let record = table.find(id),
            record.pointee.flags.intersection([.announced, .closing]) == .announced
        else { return nil }
        return record
    }

    /// Returns space for encoding at least `count` bytes of output in place. The result covers all
    /// free space in the connection's last block. The caller owns the space until it calls
    /// `commitOutput`, which it must do in `turnEnding` or `closed` at the latest. No other output
    /// call for the connection is allowed in between. Bytes written for a closed connection are
    /// discarded.
    package func claimOutput(
        _ connection: ConnectionID, atLeast count: Int
    ) -> UnsafeMutableRawBufferPointer {
        guard let record = table.find(connection),
            record.pointee.flags.intersection([.announced, .closing, .hasGap]) == .announced
        else { return claimBehindGap(connection, count) }
        return claim(count, in: record)
    }

    @inline(never)
    private func claimBehindGap(_ connection: ConnectionID, _ count: Int)
        -> UnsafeMutableRawBufferPointer
    {
        guard let record = findOpen(connection) else { return scratchRoom(count) }
        return claim(count, in: behindGap(record))
    }

    @inline(__always)
    private func claim(_ count: Int, in record: UnsafeMutablePointer<ConnectionRecord>)
        -> UnsafeMutableRawBufferPointer
    {
        invariant(!record.pointee.flags.contains(.claimed), "output is claimed twice")
        record.pointee.flags.insert(.claimed)
        let tail = record.pointee.outputTail
        if tail < 0 || segments[pointer: tail].pointee.room < count { openSegment(record, count) }
        let segment = segments[pointer: record.pointee.outputTail]
        return UnsafeMutableRawBufferPointer(
            start: segment.pointee.base + Int(segment.pointee.end), count: segment.pointee.room)
    }

    /// Commits the first `count` claimed bytes as output and releases the rest. On a closing
    /// connection, a commit still takes effect until `closed` has returned.
    package func commitOutput(_ connection: ConnectionID, _ count: Int) {
        guard let record = table.find(connection) else { return }
        guard record.pointee.flags.contains(.claimed) else {
            return commitBehindGap(connection, count, record)
        }
        commit(connection, count, in: record)
    }

    @inline(never)
    private func commitBehindGap(
        _ connection: ConnectionID, _ count: Int, _ record: UnsafeMutablePointer<ConnectionRecord>
    ) {
        let behind = writable(record)
        if behind.pointee.flags.contains(.claimed) { commit(connection, count, in: behind) }
    }

    @inline(__always)
    private func commit(
        _ connection: ConnectionID, _ count: Int, in record: UnsafeMutablePointer<ConnectionRecord>
    ) {
        record.pointee.flags.remove(.claimed)
        let segment = segments[pointer: record.pointee.outputTail]
        invariant(count >= 0 && count <= segment.pointee.room, "more committed than claimed")
        guard count > 0 else { return dropEmptyHead(record) }
        segment.pointee.end &+= Int32(count)
        outputGrew(record, connection, count)
    }

    /// Frees the block of an unused claim, so that an idle connection holds no block.
    private func dropEmptyHead(_ record: UnsafeMutablePointer<ConnectionRecord>) {
        let segment = segments[pointer: record.pointee.outputHead]
        if segment.pointee.start == segment.pointee.end, segment.pointee.next < 0 {
            dropHead(record)
        }
    }

    package func append(_ connection: ConnectionID, _ bytes: UnsafeRawBufferPointer) {
        guard let start = bytes.baseAddress, bytes.count > 0 else { return }
        claimOutput(connection, atLeast: bytes.count).baseAddress.unsafelyUnwrapped
            .copyMemory(from: start, byteCount: bytes.count)
        commitOutput(connection, bytes.count)
    }

    /// Appends part of a shared block by reference. Small parts are copied instead. The caller
    /// keeps its own reference to the block.
    package func appendShared(
        _ connection: ConnectionID, _ block: SharedBlock, _ range: Range<Int>
    ) {
        invariant(
            range.lowerBound >= 0 && range.upperBound <= block.count,
            "range \(range) exceeds a shared block of \(block.count) bytes")
        if range.count <= Self.shareMin {
            return append(connection, UnsafeRawBufferPointer(rebasing: block.bytes[range]))
        }
        guard let found = findOpen(connection) else { return }
        let record = writable(found)
        invariant(!record.pointee.flags.contains(.claimed), "appendShared during a claim")
        block.retain()
        let tail = record.pointee.outputTail
        link(
            record,
            OutputSegment(
                base: UnsafeMutableRawPointer(
                    mutating: block.bytes.baseAddress.unsafelyUnwrapped),
                start: Int32(range.lowerBound), end: Int32(range.upperBound), capacity: 0,
                next: -1, spare: spare(behind: tail), isOwner: false, shared: block.address))
        if segments[pointer: record.pointee.outputTail].pointee.isBroadcast {
            limitUnsent(found.pointee.descriptor, to: WriteSchedule.broadcastUnsentMax)
        }
        outputGrew(record, connection, range.count)
    }

    /// Sends the queued output and then `bytes` at once, without copying them. Returns how many of
    /// `bytes` the kernel took, which is 0 on a TLS connection. The caller must append the rest.
    package func sendNow(_ connection: ConnectionID, _ bytes: UnsafeRawBufferPointer) -> Int {
        guard let record = findOpen(connection), record.pointee.stage == .open,
            record.pointee.flags.isDisjoint(with: [.writeBlocked, .hasGap]),
            record.pointee.flags.failure == 0
        else { return 0 }
        invariant(!record.pointee.flags.contains(.claimed), "sendNow during a claim")
        let queued = record.pointee.outputCount
        let result = sendOnce(record, followedBy: bytes)
        guard result > 0 else {
            if result < 0, Int32(-result) != System.again {
                sendFailed(connection.index, Int32(-result))
            }
            return 0
        }
        counters.sends += 1
        counters.bytesOut += UInt64(result)
        advance(record, min(result, queued))
        handleOutputDecrease(record, connection.index)
        return max(result - queued, 0)
    }

    /// Returns 0 without sending if the queued output has too many parts for one call.
    private func sendOnce(
        _ record: UnsafeMutablePointer<ConnectionRecord>, followedBy bytes: UnsafeRawBufferPointer
    ) -> Int {
        withUnsafeTemporaryAllocation(of: iovec.self, capacity: Self.partsPerSend) {
            let parts = $0.baseAddress.unsafelyUnwrapped
            let count = collect(record, into: parts)
            guard count < Self.partsPerSend else { return 0 }
            (parts + count).initialize(
                to: iovec(
                    iov_base: UnsafeMutableRawPointer(mutating: bytes.baseAddress),
                    iov_len: bytes.count))
            return System.send(record.pointee.descriptor, parts: parts, count: count + 1)
        }
    }

    private func spare(behind tail: Int32) -> Int32 {
        if tail < 0 { return -1 }
        let segment = segments[pointer: tail].pointee
        if segment.shared != 0 { return segment.spare }
        return segment.end < segment.capacity ? tail : -1
    }

    /// Appends a segment with space for `count` bytes to the chain.
    private func openSegment(
        _ record: UnsafeMutablePointer<ConnectionRecord>, _ count: Int
    ) {
        let tail = record.pointee.outputTail
        var size = count
        if tail >= 0 {
            let last = segments[pointer: tail].pointee
            if last.spare >= 0, carve(record, from: last.spare, count) { return }
            // Each block in a chain is one size class larger than the previous block.
            size = max(count, min(Int(last.capacity) * 2, Self.blockMax))
        }
        let block = pool.take(atLeast: size)
        let base = block.baseAddress.unsafelyUnwrapped
        invariant(block.count <= Int32.max, "output block of \(count) bytes is too large")
        link(
            record,
            OutputSegment(
                base: base, start: 0, end: 0, capacity: Int32(block.count), next: -1,
                spare: -1, isOwner: true, shared: 0))
    }

    /// Appends a segment that uses the free space of `index`, a pooled segment that precedes shared
    /// ones. Returns false if that space is smaller than `count`.
    private func carve(
        _ record: UnsafeMutablePointer<ConnectionRecord>, from index: Int32, _ count: Int
    ) -> Bool {
        let before = segments[pointer: index]
        guard before.pointee.isOwner,
            Int(before.pointee.end) + count <= Int(before.pointee.capacity)
        else { return false }
        before.pointee.isOwner = false
        let start = before.pointee.end
        let segment = OutputSegment(
            base: before.pointee.base, start: start, end: start,
            capacity: before.pointee.capacity, next: -1, spare: -1, isOwner: true, shared: 0)
        link(record, segment)
        return true
    }

    func link(
        _ record: UnsafeMutablePointer<ConnectionRecord>, _ segment: OutputSegment
    ) {
        let index = segments.insert(segment)
        if record.pointee.outputTail >= 0 {
            segments[pointer: record.pointee.outputTail].pointee.next = index
        } else {
            record.pointee.outputHead = index
        }
        record.pointee.outputTail = index
    }

    func outputGrew(
        _ record: UnsafeMutablePointer<ConnectionRecord>, _ id: ConnectionID, _ count: Int
    ) {
        record.pointee.outputCount &+= count
        if record.pointee.outputCount > options.outputHigh {
            record.pointee.flags.insert(.aboveHigh)
        }
        if record.pointee.flags.isDisjoint(with: [.dirty, .writeBlocked]) {
            markDirty(record, id)
        }
    }

    func markDirty(_ record: UnsafeMutablePointer<ConnectionRecord>, _ id: ConnectionID) {
        if record.pointee.flags.contains(.dirty) { return }
        record.pointee.flags.insert(.dirty)
        dirty.append(id)
    }

    /// Returns throwaway space for output to a closed connection. Space returned earlier stays
    /// valid until the end of the turn.
    private func scratchRoom(_ count: Int) -> UnsafeMutableRawBufferPointer {
        if scratch.count < count {
            retiredScratch.append(scratch)
            scratch = .allocate(byteCount: count, alignment: 16)
        }
        return UnsafeMutableRawBufferPointer(rebasing: scratch[..<count])
    }

    func freeRetiredScratch() {
        for buffer in retiredScratch { buffer.deallocate() }
        retiredScratch.removeAll()
    }

    // MARK: Flushing

    /// Sends the output of every connection on the dirty list.
    func flushDirty() {
        if state.pointee.early.isOutputReviewDue { expectResponses() }
        let count = dirty.count
        let ring = count >= SocketRing.batchMin ? poller.ring : nil
        var batched = 0
        for position in 0..<count {
            if ring != nil, position % SocketRing.slotCount == 0 {
                prefetchForOutput(position..<min(position + SocketRing.slotCount, count))
            }
            let id = dirty[position]
            guard let record = table.find(id) else { continue }
            if record.pointee.outputCount >= WriteSchedule.broadcastUnsentMax, hasBroadcast(record)
            {
                state.pointee.writes.broadcasts.append(id)
                continue
            }
            guard prepareFlush(record, id.index) else { continue }
            guard let ring, record.pointee.outputCount > 0 else {
                flushNow(id.index, budget: options.writeMax)
                continue
            }
            ring[batched] = id
            batched += 1
            if batched == SocketRing.slotCount { send(exchange(&batched, with: 0), through: ring) }
        }
        if let ring, batched > 0 { send(batched, through: ring) }
        dirty.removeFirst(count)
        if !state.pointee.writes.broadcasts.isEmpty { flushBroadcasts() }
    }

    private func flushBroadcasts() {
        let count = min(state.pointee.writes.broadcasts.count, WriteSchedule.broadcastsPerTurn)
        for position in 0..<count {
            let id = state.pointee.writes.broadcasts[position]
            guard let record = table.find(id), prepareFlush(record, id.index) else { continue }
            flushNow(id.index, budget: WriteSchedule.broadcastWriteMax)
        }
        state.pointee.writes.broadcasts.removeFirst(count)
    }

    /// Whether a broadcast is next, possibly after its packet's header or its encrypted start.
    private func hasBroadcast(_ record: UnsafeMutablePointer<ConnectionRecord>) -> Bool {
        let head = segments[pointer: record.pointee.outputHead].pointee
        return head.isBroadcast
            || head.next >= 0 && segments[pointer: head.next].pointee.isBroadcast
    }

    /// Encrypts the next output. Returns false if the connection can send nothing.
    @inline(__always)
    private func prepareFlush(_ record: UnsafeMutablePointer<ConnectionRecord>, _ index: Int32)
        -> Bool
    {
        record.pointee.flags.remove(.dirty)
        if record.pointee.flags.contains(.tearing) { return false }
        guard record.pointee.flags.failure == 0 else {
            dropOutput(index)
            return false
        }
        return seal(index)
    }

    /// Sends until the socket would block or `budget` bytes are sent. `batched` is the result of
    /// the first send, if the ring has made that.
    func flushNow(_ index: Int32, budget: Int, after batched: Int? = nil) {
        let record = table[index]
        var budget = budget
        var batched = batched
        while record.pointee.outputCount > 0, budget > 0 {
            let result = batched.take() ?? sendOnce(record)
            counters.sends += 1
            if result < 0 {
                if Int32(-result) == System.again {
                    record.pointee.flags.insert(.writeBlocked)
                    handleOutputDecrease(record, index)
                } else {
                    sendFailed(index, Int32(-result))
                }
                return
            }
            budget -= result
            counters.bytesOut += UInt64(result)
            advance(record, result)
            if record.pointee.outputCount > 0, budget > 0, !seal(index) { return }
        }
        handleOutputDecrease(record, index)
        if record.pointee.outputCount > 0, record.pointee.flags.contains(.live) {
            markDirty(record, table.id(of: index))
        }
    }

    private func sendOnce(_ record: UnsafeMutablePointer<ConnectionRecord>) -> Int {
        let head = segments[pointer: record.pointee.outputHead].pointee
        let descriptor = record.pointee.descriptor
        if head.next < 0 {
            return System.send(
                descriptor, head.base + Int(head.start), Int(head.end - head.start))
        }
        return withUnsafeTemporaryAllocation(of: iovec.self, capacity: Self.partsPerSend) {
            let start = $0.baseAddress.unsafelyUnwrapped
            let count = collect(record, into: start)
            return System.send(descriptor, parts: start, count: count)
        }
    }

    func collect(
        _ record: UnsafeMutablePointer<ConnectionRecord>,
        into parts: UnsafeMutablePointer<iovec>
    ) -> Int {
        var count = 0
        var index = record.pointee.outputHead
        while index >= 0, count < Self.partsPerSend {
            let segment = segments[pointer: index].pointee
            if record.pointee.stage == .sealed, !segment.isSealed { break }
            (parts + count).initialize(
                to: iovec(
                    iov_base: segment.base + Int(segment.start),
                    iov_len: Int(segment.end - segment.start)))
            count += 1
            index = segment.next
        }
        return count
    }

    /// Handles a send error. A peer that has disconnected may have sent data beforehand, such as a
    /// DISCONNECT, so remaining input is read before the connection closes.
    private func sendFailed(_ index: Int32, _ error: Int32) {
        guard System.isDisconnectError(error) else {
            return beginClose(index, .reset(errno: error), flush: false)
        }
        recordSocketFailure(index, error)
        let record = table[index]
        guard !record.pointee.flags.contains(.closing) else { return }
        record.pointee.flags.insert(.readable)
        enlistReady(record, table.id(of: index))
    }

    /// Records a socket failure, after which nothing more is sent. A connection that was already
    /// closing is closed without further flushing.
    func recordSocketFailure(_ index: Int32, _ error: Int32) {
        let record = table[index]
        if record.pointee.flags.contains(.closing) {
            return beginClose(index, .reset(errno: error), flush: false)
        }
        if record.pointee.flags.failure == 0 { record.pointee.flags.failure = error }
        record.pointee.flags.remove(.writeBlocked)
        markDirty(record, table.id(of: index))
    }

    /// Drops the output of a failed socket.
    private func dropOutput(_ index: Int32) {
        let record = table[index]
        freeOutput(index)
        handleOutputDecrease(record, index)
    }

    /// Removes `count` sent bytes from the front of the chain.
    private func advance(_ record: UnsafeMutablePointer<ConnectionRecord>, _ count: Int) {
        var left = count
        record.pointee.outputCount -= count
        while record.pointee.outputHead >= 0 {
            let index = record.pointee.outputHead
            let segment = segments[pointer: index]
            let size = Int(segment.pointee.end - segment.pointee.start)
            let isClaimed =
                segment.pointee.next < 0 && record.pointee.flags.contains(.claimed)
            if left < size || isClaimed {
                segment.pointee.start += Int32(left)
                return
            }
            left -= size
            dropHead(record)
        }
    }

    private func dropHead(_ record: UnsafeMutablePointer<ConnectionRecord>) {
        let index = record.pointee.outputHead
        let segment = segments.remove(index)
        freeBytes(of: segment)
        record.pointee.outputHead = segment.next
        if segment.next < 0 {
            record.pointee.outputTail = -1
        } else {
            // Only the last segment's `spare` is ever read.
            let tail = segments[pointer: record.pointee.outputTail]
            if tail.pointee.spare == index { tail.pointee.spare = -1 }
        }
    }

    func freeBytes(of segment: OutputSegment) {
        if segment.shared != 0 { SharedBlock(address: segment.shared).release() }
        guard segment.isOwner else { return }
        // An encrypted segment's `capacity` is its content size. Its block has the size class that
        // holds that size.
        pool.give(segment.base, capacity: BlockPool.capacity(holding: Int(segment.capacity)))
    }

    func freeOutput(_ index: Int32) {
        let record = table[index]
        if record.pointee.flags.contains(.hasGap) { _ = closeGap(record) }
        while record.pointee.outputHead >= 0 { dropHead(record) }
        record.pointee.outputCount = 0
    }

    /// Handles a decrease in queued output. Schedules `outputDrained` for the next turn if the low
    /// watermark was reached, and continues closing a connection that was waiting for the flush.
    private func handleOutputDecrease(
        _ record: UnsafeMutablePointer<ConnectionRecord>, _ index: Int32
    ) {
        if record.pointee.flags.contains(.aboveHigh),
            record.pointee.outputCount <= options.outputLow
        {
            record.pointee.flags.remove(.aboveHigh)
            if !record.pointee.flags.contains(.closing) { drained.append(table.id(of: index)) }
        }
        if record.pointee.outputCount == 0,
            record.pointee.flags.isSuperset(of: [.reported, .flushesFirst]),
            record.pointee.flags.isDisjoint(with: [.lingering, .tearing])
        {
            outputFlushed(index)
        }
    }

    func reportDrained() {
        let count = drained.count
        for position in 0..<count where findOpen(drained[position]) != nil {
            handler?.outputDrained(drained[position])
        }
        drained.removeFirst(count)
    }
}
