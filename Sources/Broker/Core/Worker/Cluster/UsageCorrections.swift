import Base
import KV

/// Replaces the outdated usage in a node's paused replicas with the usage that their leaders
/// report.
///
/// The first worker adds what was reported, and a replica's worker subtracts what the replica has.
/// Owned by one worker, with at most one entry for each range.
struct UsageCorrections {
    private let usage: UsageLedger
    private var corrections: [RangeID: [UsageLedger.Holding]] = [:]

    init(_ usage: UsageLedger) { self.usage = usage }

    func contains(_ range: RangeID) -> Bool { corrections[range] != nil }

    mutating func correct(
        _ range: RangeID, adding reported: [UsageLedger.Holding],
        subtracting own: [UsageLedger.Holding]
    ) {
        remove(range)
        let changes = reported + own.map(Self.negated)
        for change in changes { usage.line(of: change.tenant).amounts += change.amounts }
        corrections[range] = changes
    }

    mutating func remove(_ range: RangeID) {
        for change in corrections.removeValue(forKey: range) ?? [] {
            usage.line(of: change.tenant).amounts -= change.amounts
        }
    }

    /// An outdated replica still takes its memory.
    private static func negated(_ holding: UsageLedger.Holding) -> UsageLedger.Holding {
        var amounts = UsageLedger.Amounts.zero - holding.amounts
        amounts.memoryBytes = 0
        amounts.indexBytes = 0
        return UsageLedger.Holding(tenant: holding.tenant, amounts: amounts)
    }
}
