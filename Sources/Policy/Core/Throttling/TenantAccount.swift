import Base

/// One tenant's resource usage on this node: gauges and token buckets that all loops share.
///
/// Uses atomics and no lock. A loop adds its amount and subtracts it again if that exceeded the
/// limit. Each call passes the limit from the loop's own copy of the settings. Totals are counted
/// per node, not across the cluster.
package final class TenantAccount: Sendable {
    /// One cell per resource type: a gauge for a total, or the bucket's `fullAt` instant for a
    /// rate.
    private let cells = AtomicCells(count: ResourceType.allCases.count)

    private let buffered = AtomicCells(count: 1)

    package init() {}

    /// The part of `totalSessionMemoryBytes` that holds messages on their way to clients.
    package var bufferedBytes: Int { Int(truncatingIfNeeded: buffered.load(0)) }

    /// Returns the previous value of `bufferedBytes`. `change` may be negative.
    package func addBufferedBytes(_ change: Int) -> Int {
        adjust(.totalSessionMemoryBytes, by: change)
        return Int(truncatingIfNeeded: buffered.add(0, UInt64(truncatingIfNeeded: change)))
    }

    /// Takes `amount` of a resource if the limit allows it. A limit of 0 means unlimited. Totals
    /// are still counted in that case, so that a limit set later applies to the existing usage.
    package func take(
        _ resource: ResourceType, _ amount: Int, limit: Int, now: Instant
    ) -> Bool {
        resource.isRate
            ? takeRate(resource, amount, limit: limit, now: now)
            : takeTotal(resource, amount, limit: limit)
    }

    /// Releases part of a total. Does nothing for a rate, which refills over time.
    package func giveBack(_ resource: ResourceType, _ amount: Int) {
        if resource.isRate { return }
        let before = cells.subtract(Int(resource.rawValue), UInt64(amount))
        invariant(
            before >= UInt64(amount),
            "\(resource.name): released \(amount) but only \(before) was in use")
    }

    /// Adjusts a total that is tracked elsewhere and only mirrored here.
    package func adjust(_ resource: ResourceType, by amount: Int) {
        if amount > 0 { cells.add(Int(resource.rawValue), UInt64(amount)) }
        if amount < 0 { giveBack(resource, -amount) }
    }

    /// Charges usage that has already happened against a rate. Returns the delay until a token is
    /// available again.
    package func force(
        _ resource: ResourceType, _ amount: Int, limit: Int, now: Instant
    ) -> Duration {
        if limit == 0 { return .zero }
        let rate = TokenRate(perSecond: limit)
        var seen = cells.load(Int(resource.rawValue))
        while true {
            var bucket = TokenBucket()
            bucket.fullAt = seen
            bucket.force(amount, rate, now: now)
            if amount == 0
                || cells.exchange(
                    Int(resource.rawValue), expected: &seen, desired: bucket.fullAt)
            {
                return bucket.delay(for: 1, rate, now: now)
            }
        }
    }

    /// Returns the current usage of a total.
    package func used(_ resource: ResourceType) -> Int {
        resource.isRate ? 0 : Int(clamping: cells.load(Int(resource.rawValue)))
    }

    private func takeTotal(_ resource: ResourceType, _ amount: Int, limit: Int) -> Bool {
        let before = cells.add(Int(resource.rawValue), UInt64(amount))
        guard limit > 0, before + UInt64(amount) > UInt64(limit) else { return true }
        cells.subtract(Int(resource.rawValue), UInt64(amount))
        return false
    }

    private func takeRate(
        _ resource: ResourceType, _ amount: Int, limit: Int, now: Instant
    ) -> Bool {
        if limit == 0 { return true }
        let rate = TokenRate(perSecond: limit)
        var seen = cells.load(Int(resource.rawValue))
        while true {
            var bucket = TokenBucket()
            bucket.fullAt = seen
            guard bucket.take(amount, rate, now: now) else { return false }
            if cells.exchange(Int(resource.rawValue), expected: &seen, desired: bucket.fullAt) {
                return true
            }
        }
    }
}
