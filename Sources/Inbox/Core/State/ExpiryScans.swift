/// The buckets in which a parked queue waits to be scanned for expired messages, oldest first.
///
/// A broadcast expires in all its queues at once. Only a few of them are read at a time, so the
/// others stay packed, and connected clients do not wait behind them. Owned by the range's leader.
/// Invariant: a bucket waits at most once.
struct ExpiryScans {
    private static var readsMax: Int { 4 }

    private var waiting: ArraySlice<UInt16> = []
    private var isWaiting: Set<UInt16> = []
    /// The tokens of the reads in flight.
    private var reads: [UInt64] = []

    var isIdle: Bool { waiting.isEmpty && reads.isEmpty }
    var mayRead: Bool { reads.count < Self.readsMax }

    mutating func add(_ bucket: UInt16) {
        if isWaiting.insert(bucket).inserted { waiting.append(bucket) }
    }

    mutating func addFirst(_ bucket: UInt16) {
        if !isWaiting.insert(bucket).inserted { waiting.removeAll { $0 == bucket } }
        waiting.insert(bucket, at: waiting.startIndex)
    }

    mutating func nextBucket() -> UInt16? {
        guard let bucket = waiting.popFirst() else { return nil }
        isWaiting.remove(bucket)
        if waiting.isEmpty { (waiting, isWaiting) = ([], []) }
        return bucket
    }

    mutating func beginRead(_ token: UInt64) { reads.append(token) }
    mutating func endRead(_ token: UInt64) { reads.removeAll { $0 == token } }
}
