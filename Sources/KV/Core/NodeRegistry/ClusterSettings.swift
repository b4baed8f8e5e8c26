import Base

/// The cluster-wide settings that an operator changes at run time. Part of the `NodeRegistry`.
///
/// Invariant: each store has at most one number of voters, which is odd and within `voterCounts`.
/// ```
///   position u64 | flags u8 | count u8, each: store u8 | voters u8
///   active cluster version u8, if flag 2 is set
///   repaired generation u64, if flag 4 is set
///   flags: 1 the balancer is paused, 2 has an active version, 4 has been repaired
/// ```
package struct ClusterSettings: Equatable, Sendable, WireRecord {
    /// The bounds on the number of voters of a range.
    package static let voterCounts = 1...7

    /// A store without an entry uses the number with which the cluster was bootstrapped.
    private var voters: [StoreKind: Int] = [:]
    private(set) var isBalancerPaused = false
    /// Nil until the nodes of a new cluster have registered their versions. Never falls.
    private(set) var activeVersion: ClusterVersion?
    /// See `NodeRegistry.repairedGeneration`. Never falls.
    private(set) var repairedGeneration: UInt64 = 0
    /// The log position of the last change, or 0 if there has been none.
    private(set) var changedAt: UInt64 = 0

    init() {}

    func voters(of store: StoreKind) -> Int? { voters[store] }

    mutating func setVoters(of store: StoreKind, to count: Int, at position: UInt64) {
        voters[store] = count
        changedAt = position
    }

    mutating func setBalancerPaused(_ isPaused: Bool, at position: UInt64) {
        isBalancerPaused = isPaused
        changedAt = position
    }

    mutating func activate(_ version: ClusterVersion, at position: UInt64) {
        activeVersion = version
        changedAt = position
    }

    mutating func finishRepair(of generation: UInt64, at position: UInt64) {
        repairedGeneration = generation
        changedAt = position
    }

    package static var blank: Self { Self() }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&changedAt)
        let flags = wire.flags()
        wire.flag(&isBalancerPaused, flags[1])
        var entries = voters.sorted { $0.key.rawValue < $1.key.rawValue }
        wire.list(&entries, .u8, blank: (.system, 1)) { wire, entry in
            wire.field(&entry.key)
            wire.number(&entry.value, .u8)
            wire.require(Self.voterCounts.contains(entry.value) && entry.value % 2 == 1)
        }
        for (store, count) in entries { voters[store] = count }
        wire.field(&activeVersion, flags[2])
        if wire.has(flags[4], if: repairedGeneration > 0) { wire.field(&repairedGeneration) }
    }
}

/// Why the number of voters of a store cannot be changed to the requested one.
package enum VotersRefusal: Equatable, Sendable {
    /// The number is outside `ClusterSettings.voterCounts`.
    case outOfRange
    /// An even number of voters tolerates no more failures than one voter fewer.
    case even
    /// Only `available` nodes store data, are alive and are not leaving.
    case tooFewNodes(available: Int)
}
