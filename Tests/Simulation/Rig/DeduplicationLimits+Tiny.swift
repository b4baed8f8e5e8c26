import Broker

extension DeduplicationLimits {
    /// Tables that are always full, and a grace period that ends within a run.
    package static var tiny: DeduplicationLimits {
        var limits = DeduplicationLimits()
        (limits.marksKept, limits.seenSourcesKept, limits.outboxQueuesKept) = (2, 2, 2)
        limits.gracePeriod = .seconds(8)
        return limits
    }
}
