import Base

/// A leader's report to the first worker of other nodes, about a range that not every node
/// replicates (`rangeReport`).
///
/// ```
///   version u8 = 1 | descriptor | has holdings u8 | count u16, then for each:
///   tenant: length u16, name | persistent sessions, stored bytes, subscriptions,
///   shared subscriptions, retained topics, retained bytes: u64 each
///   unless all are 0, for each: delayed, other bytes u64
///   unless all are 0, for each: stream bytes u64
/// ```
package struct RangeReport: Equatable, WireRecord {
    package static let formatVersion: UInt8 = 1
    /// The cap on a reported amount. It exceeds what any range holds, and keeps sums over all
    /// ranges from overflowing.
    private static let amountMax = 1 << 46

    package var descriptor: RangeDescriptor
    /// The tenants' usage in the range, or nil if this report omits it.
    package var holdings: [UsageLedger.Holding]?

    package init(_ descriptor: RangeDescriptor, holdings: [UsageLedger.Holding]? = nil) {
        self.descriptor = descriptor
        self.holdings = holdings
    }

    package static var blank: Self { Self(.blank) }

    package mutating func code(_ wire: inout Wire) {
        wire.version(Self.formatVersion)
        wire.field(&descriptor)
        var hasHoldings = holdings != nil
        wire.lenientFlag(&hasHoldings)
        guard hasHoldings else { return }
        var list = Array(holdings?.prefix(RangeLimits.holdingsPerReport) ?? [])
        defer { holdings = list }
        wire.list(&list, .u16, blank: UsageLedger.Holding(tenant: [])) { wire, holding in
            wire.bytes16(&holding.tenant)
            Self.code(&holding.amounts.storedSessions, &wire)
            Self.code(&holding.amounts.storedBytes, &wire)
            Self.code(&holding.amounts.subscriptions, &wire)
            Self.code(&holding.amounts.sharedSubscriptions, &wire)
            Self.code(&holding.amounts.retainedTopics, &wire)
            Self.code(&holding.amounts.retainedBytes, &wire)
        }
        let hasMore = list.contains { $0.amounts.delayedBytes | $0.amounts.otherDiskBytes != 0 }
        guard wire.continues(if: hasMore) else { return }
        for index in list.indices {
            Self.code(&list[index].amounts.delayedBytes, &wire)
            Self.code(&list[index].amounts.otherDiskBytes, &wire)
        }
        guard wire.continues(if: list.contains { $0.amounts.streamBytes != 0 }) else { return }
        for index in list.indices { Self.code(&list[index].amounts.streamBytes, &wire) }
    }

    private static func code(_ amount: inout Int, _ wire: inout Wire) {
        wire.field(&amount)
        wire.clamp(&amount, to: 0...amountMax)
    }
}
