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

    private let gauges = AtomicCells(count: Gauge.allCases.count)
    private let stops = AtomicCells(count: 1)

    /// Bytes that no quota limits by themselves.
    package enum Gauge: Int, CaseIterable {
        /// The tenant's memory on this node, which is the sum of the next six without `tls`.
        case memory
        /// Messages on their way to clients.
        case buffers
        /// Connections with their wills and subscriptions.
        case clients
        /// The TLS state of those connections. Only metrics include it.
        case tls
        /// Packets that have not arrived completely, at their full size.
        case uploads
        /// The sessions, routes and topics of this node's replicas, and their queues' indexes.
        case replicas, queueIndexes
        /// On disk, in the whole cluster. See `UsageLedger.Amounts`.
        case delayed, otherDisk, streams
        /// The part of `uploads` that is in the bypass pool of `UploadBudget`.
        case bypassUploads
    }

    /// What a shortage of memory on a node that stores data has stopped.
    package struct Stops: OptionSet, Sendable {
        package let rawValue: UInt8
        package init(rawValue: UInt8) { self.rawValue = rawValue }

        package static let storedState = Stops(rawValue: 1)
        package static let publishes = Stops(rawValue: 4)
        /// The publishes that would be queued for many persistent sessions.
        package static let broadcasts = Stops(rawValue: 8)
    }

    package init() {}

    /// The part of `totalSessionMemoryBytes` that holds messages on their way to clients.
    package var bufferedBytes: Int { self[.buffers] }

    package subscript(gauge: Gauge) -> Int { Int(truncatingIfNeeded: gauges.load(gauge.rawValue)) }

    /// Returns the previous value. `change` may be negative.
    @discardableResult
    package func add(_ change: Int, to gauge: Gauge) -> Int {
        Int(truncatingIfNeeded: gauges.add(gauge.rawValue, UInt64(truncatingIfNeeded: change)))
    }

    /// All of the tenant's messages on disk, each counted once however many replicas it has.
    package var diskBytes: Int {
        used(.totalPersistentSessionSpaceBytes) + used(.totalRetainMessageSpaceBytes)
            + self[.otherDisk]
    }

    /// Streams have a budget of their own, and take nothing of the tenant's share of the disk.
    package var diskBytesWithoutStreams: Int { diskBytes - self[.streams] }

    package var stopped: Stops {
        get { Stops(rawValue: UInt8(truncatingIfNeeded: stops.load(0))) }
        set { stops.publish(0, UInt64(newValue.rawValue)) }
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

    /// Whether `take` would succeed for a rate. Takes nothing.
    package func hasRate(_ resource: ResourceType, _ amount: Int, limit: Int, now: Instant) -> Bool
    {
        var bucket = TokenBucket()
        bucket.fullAt = cells.load(Int(resource.rawValue))
        return bucket.take(amount, TokenRate(perSecond: limit), now: now)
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
