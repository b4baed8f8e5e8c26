/// Reads that are waiting for a quorum to confirm that this replica is still the leader.
///
/// Each read is assigned a round number. Heartbeats carry the latest number, and a response
/// confirms that round and all earlier ones. One heartbeat thus serves every pending read.
struct ReadQueue {
    struct Read {
        /// The replica that requested the read: either this one, or one that forwarded the request.
        var from: ReplicaID
        var context: UInt64
        /// The commit index when the read arrived.
        var index: UInt64
    }

    private var waiting: [Read] = []
    /// The number of reads confirmed so far. The first pending read has the next round number.
    private var confirmedCount: UInt64 = 0

    var isEmpty: Bool { waiting.isEmpty }
    /// The round number of the latest read, or zero if none is pending.
    var newest: UInt64 { waiting.isEmpty ? 0 : confirmedCount + UInt64(waiting.count) }

    mutating func append(_ read: Read) { waiting.append(read) }

    /// Removes and returns the reads up to round `number`.
    mutating func removeConfirmed(upTo number: UInt64) -> [Read] {
        guard number > confirmedCount, !waiting.isEmpty else { return [] }
        let count = min(Int(clamping: number - confirmedCount), waiting.count)
        defer {
            waiting.removeFirst(count)
            confirmedCount += UInt64(count)
        }
        return Array(waiting[..<count])
    }
}
