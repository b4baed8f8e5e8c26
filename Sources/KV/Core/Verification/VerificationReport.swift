import Base
import Raft

/// The result of comparing the replicas of a range at one log index.
package struct VerificationReport: Equatable, Sendable {
    /// The result for the range as a whole. The raw values are part of the wire format.
    package enum Outcome: UInt8, Sendable {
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
    package struct Replica: Equatable, Sendable {
        package let node: NodeID
        let id: ReplicaID
        package let isVoter: Bool
        package var result: ChecksumResult

        package init(node: NodeID, id: UInt64, isVoter: Bool, result: ChecksumResult) {
            self.node = node
            self.id = ReplicaID(id)
            self.isVoter = isVoter
            self.result = result
        }
    }

    package let range: RangeID
    /// When the leader began, by its wall clock.
    package let startedAt: WallTime
    /// The index at which the replicas were compared; 0 if the entry was not applied in time.
    package let logIndex: UInt64
    package let replicas: [Replica]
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
extension VerificationReport {
    func encode(into writer: inout ByteWriter) {
        writer.append(rangeID: range)
        writer.append(bigEndian: startedAt.milliseconds)
        writer.append(bigEndian: logIndex)
        writer.append(outcome.rawValue)
        writer.append(bigEndian: UInt16(truncatingIfNeeded: replicas.count))
        for replica in replicas {
            writer.append(bigEndian: replica.node.rawValue)
            writer.append(bigEndian: replica.id.rawValue)
            writer.append(replica.isVoter ? 1 : 0)
            replica.result.encode(into: &writer)
        }
    }

    init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        let range = try reader.readRangeID(bytes)
        let startedAt = WallTime(milliseconds: try reader.readUInt64(bytes))
        let logIndex = try reader.readUInt64(bytes)
        let outcome = Outcome(rawValue: try reader.readUInt8(bytes))
        let count = Int(try reader.readUInt16(bytes))
        guard let outcome, count <= 2 * RangeLimits.replicasMax else { throw ByteShortage() }
        var replicas: [Replica] = []
        for _ in 0..<count {
            replicas.append(
                Replica(
                    node: NodeID(try reader.readUInt64(bytes)), id: try reader.readUInt64(bytes),
                    isVoter: try reader.readUInt8(bytes) != 0,
                    result: try ChecksumResult(bytes, &reader)))
        }
        self.range = range
        self.startedAt = startedAt
        self.logIndex = logIndex
        self.replicas = replicas
        self.outcome = outcome
    }
}

extension ChecksumResult {
    func encode(into writer: inout ByteWriter) {
        switch self {
        case .checksum(let sum, let rows):
            writer.append(0)
            writer.append(bigEndian: sum)
            writer.append(bigEndian: rows)
        case .damaged: writer.append(1)
        case .unavailable: writer.append(2)
        }
    }

    init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        let kind = try reader.readUInt8(bytes)
        if kind == 0 {
            self = .checksum(try reader.readUInt64(bytes), rows: try reader.readUInt64(bytes))
        } else if kind == 1 {
            self = .damaged
        } else if kind == 2 {
            self = .unavailable
        } else {
            throw ByteShortage()
        }
    }
}
