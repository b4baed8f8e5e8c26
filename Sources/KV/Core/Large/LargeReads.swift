import Base

/// A host's reads of large records. Each waits until its memory is charged. A value for another
/// node first waits for that node, and other reads pass it meanwhile.
///
/// Owned by a `RangeHost`. A replica reads at most one entry at a time, and its machine bounds the
/// reads of values.
struct LargeReads {
    enum Source {
        /// A committed entry that has left memory. The replica's queue waits for it.
        case entry(LogPlace, checksum: UInt32)
        case value(MachineRead)
    }

    struct Read {
        let ticket: UInt64
        let range: RangeID
        let source: Source
        fileprivate let since: Instant
        /// Nil until the read has begun.
        fileprivate(set) var record: LargeRecord?
        /// Whether the record has the entry.
        fileprivate var isDone = false

        fileprivate var receiver: NodeID? {
            if case .value(let read) = source { read.receiver } else { nil }
        }

        fileprivate var need: (count: Int, pool: LargeMemory.Pool) {
            switch source {
            case .entry(let place, _): (place.count, .rereads)
            case .value(let read): (read.recordBytes, read.recordPool)
            }
        }
    }

    private var waiting: [Read] = []
    private var begun: [Read] = []
    private var lastTicket: UInt64 = 0

    var hasWaiting: Bool { !waiting.isEmpty }

    mutating func add(_ source: Source, of range: RangeID, now: Instant) {
        lastTicket += 1
        waiting.append(Read(ticket: lastTicket, range: range, source: source, since: now))
    }

    /// Returns the reads whose memory is charged now, in order.
    mutating func begin(in memory: LargeMemory, _ sendBuffer: SendBuffer, now: Instant) -> [Read] {
        var room = roomOfReceivers(sendBuffer)
        var full: Set<LargeMemory.Pool> = []
        var started: [Read] = []
        waiting.removeAll { read in
            var read = read
            let (count, pool) = read.need
            if let node = read.receiver, room[node, default: 0] <= 0 { return false }
            if !full.contains(pool) {
                read.record = memory.allocate(count, in: pool, waitingSince: read.since, now: now)
            }
            if let node = read.receiver { room[node, default: 0] -= count }
            if read.record == nil { full.insert(pool) } else { started.append(read) }
            return read.record != nil
        }
        begun += started
        return started
    }

    /// The bytes that may still be read for each node for which a read waits.
    private func roomOfReceivers(_ sendBuffer: SendBuffer) -> [NodeID: Int] {
        var room: [NodeID: Int] = [:]
        for read in waiting {
            guard let node = read.receiver, room[node] == nil else { continue }
            let reading = begun.reduce(0) { $0 + ($1.receiver == node ? $1.need.count : 0) }
            let offered = sendBuffer.offers.byteCount(of: .push, for: node)
            room[node] = sendBuffer.pushedBytesMax - reading - offered
        }
        return room
    }

    /// Records that an entry has been read. Returns nil if its read was cancelled.
    mutating func finishEntry(_ ticket: UInt64) -> RangeID? {
        guard let position = begun.firstIndex(where: { $0.ticket == ticket }) else { return nil }
        begun[position].isDone = true
        return begun[position].range
    }

    mutating func takeEntry(of range: RangeID) -> LargeRecord? {
        begun.firstIndex { $0.range == range && $0.isDone }.flatMap { begun.remove(at: $0).record }
    }

    mutating func take(_ ticket: UInt64) -> Read? {
        begun.firstIndex { $0.ticket == ticket }.map { begun.remove(at: $0) }
    }

    mutating func cancel(_ range: RangeID) {
        waiting.removeAll { $0.range == range }
        begun.removeAll { $0.range == range }
    }
}
