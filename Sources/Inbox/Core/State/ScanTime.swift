/// When a parked queue is next scanned for expired messages. Equal on all replicas.
struct ScanTime: Equatable {
    /// In range time.
    let milliseconds: UInt64

    static var never: ScanTime { ScanTime(milliseconds: .max) }
    /// The time has come, and the queue waits for the leader.
    static var due: ScanTime { ScanTime(milliseconds: 0) }

    /// What the queue's timer waits for, or `UInt64.max`.
    var deadline: UInt64 { self == .due ? .max : milliseconds }
}

extension ScanTime {
    /// A batch is this fraction of the expiring entries, or what expires within an hour.
    private static var batchDivisor: Int { 8 }
    private static var batchMillisecondsMax: UInt64 { 3_600_000 }

    /// The expiry of the first entry, or of the first batch. Without batches, a queue whose
    /// messages expire one after the other would be read once for each.
    init(for entries: ArraySlice<SessionQueue.Entry>, inBatches: Bool) {
        let expiries = entries.compactMap { $0.isRemoved || $0.expiresAt == 0 ? nil : $0.expiresAt }
        let first = expiries.min() ?? .max
        let batch = inBatches ? expiries.sorted().prefix(expiries.count / Self.batchDivisor) : []
        milliseconds = batch.last { $0 - first <= Self.batchMillisecondsMax } ?? first
    }
}
