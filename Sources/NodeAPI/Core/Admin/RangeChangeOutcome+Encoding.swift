import Base
import KV

/// The encoding of an outcome in an admin response.
///
/// ```
///   kind u8, followed for   split:          range id | key bytes32
///                           not leader:     optional worker address
///                           stale version:  boundary version u64
/// ```
extension RangeChangeOutcome: WireMessage {
    private enum Kind: UInt8, WireValue {
        case split = 1
        case transferred = 2
        case notLeader = 3
        case staleVersion = 4
        case invalidKey = 5
        case singleKey = 6
        case busy = 7
        case tooManyRanges = 8
        case notVoter = 9
        case nodeUnavailable = 10
        case unknown = 11
    }

    package func write(to wire: inout Wire) {
        switch self {
        case .split(let upper, let key): wire.put(Kind.split, upper, Bytes32(key))
        case .notLeader(let leader): wire.put(Kind.notLeader, leader)
        case .staleVersion(let current): wire.put(Kind.staleVersion, current)
        case .transferred: wire.put(Kind.transferred)
        case .invalidKey: wire.put(Kind.invalidKey)
        case .singleKey: wire.put(Kind.singleKey)
        case .busy: wire.put(Kind.busy)
        case .tooManyRanges: wire.put(Kind.tooManyRanges)
        case .notVoter: wire.put(Kind.notVoter)
        case .nodeUnavailable: wire.put(Kind.nodeUnavailable)
        case .unknown: wire.put(Kind.unknown)
        }
    }

    package static func read(from wire: inout Wire) -> Self {
        switch wire.read() as Kind {
        case .split: .split(upper: wire.read(), key: wire.bytes32())
        case .notLeader: .notLeader(leader: wire.read())
        case .staleVersion: .staleVersion(current: wire.read())
        case .transferred: .transferred
        case .invalidKey: .invalidKey
        case .singleKey: .singleKey
        case .busy: .busy
        case .tooManyRanges: .tooManyRanges
        case .notVoter: .notVoter
        case .nodeUnavailable: .nodeUnavailable
        case .unknown: .unknown
        }
    }
}
