import Base
import KV

/// The encoding of an outcome in an admin response.
///
/// ```
///   kind u8, followed for   split:          range id | key bytes32
///                           not leader:     optional worker address
///                           stale version:  boundary version u64
/// ```
extension RangeChangeOutcome {
    private enum Kind: UInt8 {
        case split = 1, transferred, notLeader, staleVersion, invalidKey, singleKey, busy
        case tooManyRanges, notVoter, nodeUnavailable, unknown
    }

    func encode(into writer: inout ByteWriter) {
        switch self {
        case .split(let upper, let key):
            writer.append(Kind.split.rawValue)
            writer.append(rangeID: upper)
            writer.append(bytes32: key)
        case .notLeader(let leader):
            writer.append(Kind.notLeader.rawValue)
            writer.append(optional: leader) { $0.append(address: $1) }
        case .staleVersion(let current):
            writer.append(Kind.staleVersion.rawValue)
            writer.append(bigEndian: current)
        case .transferred: writer.append(Kind.transferred.rawValue)
        case .invalidKey: writer.append(Kind.invalidKey.rawValue)
        case .singleKey: writer.append(Kind.singleKey.rawValue)
        case .busy: writer.append(Kind.busy.rawValue)
        case .tooManyRanges: writer.append(Kind.tooManyRanges.rawValue)
        case .notVoter: writer.append(Kind.notVoter.rawValue)
        case .nodeUnavailable: writer.append(Kind.nodeUnavailable.rawValue)
        case .unknown: writer.append(Kind.unknown.rawValue)
        }
    }

    init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        switch Kind(rawValue: try reader.readUInt8(bytes)) {
        case .split:
            self = .split(upper: try reader.readRangeID(bytes), key: try reader.bytes32(bytes))
        case .notLeader:
            self = .notLeader(
                leader: try reader.flag(bytes) ? try reader.readWorkerAddress(bytes) : nil)
        case .staleVersion: self = .staleVersion(current: try reader.readUInt64(bytes))
        case .transferred: self = .transferred
        case .invalidKey: self = .invalidKey
        case .singleKey: self = .singleKey
        case .busy: self = .busy
        case .tooManyRanges: self = .tooManyRanges
        case .notVoter: self = .notVoter
        case .nodeUnavailable: self = .nodeUnavailable
        case .unknown: self = .unknown
        case nil: throw ByteShortage()
        }
    }
}
