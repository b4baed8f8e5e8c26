import Base
import Raft

/// The result of comparing the replicas of a range at one log index.
package struct VerificationReport: Equatable, Sendable {
    /// The result for the range as a whole. The raw values are part of the wire format.
    package enum Outcome: UInt8, Sendable, WireValue {
        /// All replicas have the same checksum.
        case consistent = 0
        /// No fault was found, but some replicas gave no checksum.
        case incomplete = 1
        /// A majority agrees. The replicas that differ or are damaged are being rebuilt.
        case repairing = 2
        /// Replicas differ or are damaged, and cannot be rebuilt safely. Nothing was changed.
        case unresolved = 3
    }

    /// The result for one replica.
    package enum Finding: Sendable {
        /// It has the majority's checksum, or the only one that was reported.
        case agrees
        /// Its checksum is not the majority's, or there is no majority.
        case differs
        case damaged
        case unavailable
    }

    /// A member of the range and its response.
    package struct Replica: Equatable, Sendable, WireRecord {
        package private(set) var node: NodeID
        private(set) var id: ReplicaID
        package private(set) var isVoter: Bool
        package var result: ChecksumResult

        package init(node: NodeID, id: UInt64, isVoter: Bool, result: ChecksumResult) {
            self.node = node
            self.id = ReplicaID(id)
            self.isVoter = isVoter
            self.result = result
        }

        package static var blank: Self {
            Self(node: NodeID(0), id: 0, isVoter: false, result: .unavailable)
        }

        package mutating func code(_ wire: inout Wire) {
            wire.field(&node)
            wire.field(&id)
            wire.lenientFlag(&isVoter)
            wire.field(&result)
        }
    }

    package private(set) var range: RangeID
    /// When the leader began, by its wall clock.
    package private(set) var startedAt: WallTime
    /// The index at which the replicas were compared; 0 if the entry was not applied in time.
    package private(set) var logIndex: UInt64
    package private(set) var replicas: [Replica]
    package private(set) var outcome = Outcome.incomplete

    /// Decides the outcome. `canSpare` says whether the cluster can do without all replicas of a
    /// node, because a node with damaged files discards all of them.
    package init(
        range: RangeID, startedAt: WallTime, logIndex: UInt64, replicas: [Replica],
        canSpare: (NodeID) -> Bool
    ) {
        self.range = range
        self.startedAt = startedAt
        self.logIndex = logIndex
        self.replicas = replicas
        if faulty.isEmpty {
            outcome = replicas.contains { $0.result == .unavailable } ? .incomplete : .consistent
        } else {
            let isSafe = faulty.allSatisfy { $0.result != .damaged || canSpare($0.node) }
            outcome = majority != nil && isSafe ? .repairing : .unresolved
        }
    }

    private var checksums: [ChecksumResult] {
        replicas.map(\.result).filter { $0 != .damaged && $0 != .unavailable }
    }

    /// The checksum that a majority of the voters has. It must also be that of most replicas that
    /// gave one: a sole voter does not overrule its learners.
    private var majority: ChecksumResult? {
        let voters = replicas.filter(\.isVoter)
        let given = checksums
        return given.first { checksum in
            2 * voters.count { $0.result == checksum } > voters.count
                && 2 * given.count { $0 == checksum } > given.count
        }
    }

    package func finding(of replica: Replica) -> Finding {
        switch replica.result {
        case .damaged: return .damaged
        case .unavailable: return .unavailable
        case .checksum:
            let agrees = replica.result == majority || checksums.allSatisfy { $0 == replica.result }
            return agrees ? .agrees : .differs
        }
    }

    /// The replicas that differ or are damaged.
    package var faulty: [Replica] {
        replicas.filter { [.differs, .damaged].contains(finding(of: $0)) }
    }

    /// The nodes whose replicas agree.
    var agreeing: [NodeID] { replicas.filter { finding(of: $0) == .agrees }.map(\.node) }
}

/// Bytes:
/// ```
///   range id | started at u64 | log index u64 | outcome u8 | count u16, then for each replica:
///   node u64 | replica u64 | is voter u8 | result
///   result:  0 | checksum u64 | rows u64,  or 1 (damaged),  or 2 (unavailable)
/// ```
extension VerificationReport: WireRecord {
    package static var blank: Self {
        Self(range: .blank, startedAt: .zero, logIndex: 0, replicas: []) { _ in false }
    }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&range)
        wire.field(&startedAt)
        wire.field(&logIndex)
        wire.field(&outcome)
        wire.list(&replicas, .u16, atMost: 2 * RangeLimits.replicasMax)
    }
}

extension ChecksumResult: WireValue {
    private enum Kind: UInt8, WireValue { case checksum, damaged, unavailable }

    package func write(to wire: inout Wire) {
        switch self {
        case .checksum(let sum, let rows): wire.put(Kind.checksum, sum, rows)
        case .damaged: wire.put(Kind.damaged)
        case .unavailable: wire.put(Kind.unavailable)
        }
    }

    package static func read(from wire: inout Wire) -> Self {
        switch wire.read() as Kind {
        case .checksum: .checksum(wire.read(), rows: wire.read())
        case .damaged: .damaged
        case .unavailable: .unavailable
        }
    }
}
