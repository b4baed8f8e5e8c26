import Base

/// What a worker knows about the verification of a range.
package enum VerificationStatus: Equatable, Sendable, WireMessage {
    /// Ask the leader, if one is known.
    case notLeader(leader: WorkerAddress?)
    /// The node keeps its data in memory, so there are no stored rows to read.
    case unsupported
    /// The leader has seen no verification of the range since its start.
    case notVerified
    case running(startedAt: WallTime)
    case finished(VerificationReport)

    private enum Kind: UInt8, WireValue {
        case noLeader, otherLeader, unsupported, notVerified, running, finished
    }

    package func write(to wire: inout Wire) {
        switch self {
        case .notLeader(nil): wire.put(Kind.noLeader)
        case .notLeader(let leader?): wire.put(Kind.otherLeader, leader)
        case .unsupported: wire.put(Kind.unsupported)
        case .notVerified: wire.put(Kind.notVerified)
        case .running(let startedAt): wire.put(Kind.running, startedAt)
        case .finished(let report): wire.put(Kind.finished, report)
        }
    }

    package static func read(from wire: inout Wire) -> Self {
        switch wire.read() as Kind {
        case .noLeader: .notLeader(leader: nil)
        case .otherLeader: .notLeader(leader: WorkerAddress.read(from: &wire))
        case .unsupported: .unsupported
        case .notVerified: .notVerified
        case .running: .running(startedAt: wire.read())
        case .finished: .finished(wire.read())
        }
    }
}
