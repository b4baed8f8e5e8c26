import Base

/// What a worker knows about the verification of a range.
package enum VerificationStatus: Equatable, Sendable {
    /// Ask the leader, if one is known.
    case notLeader(leader: WorkerAddress?)
    /// The node keeps its data in memory, so there are no stored rows to read.
    case unsupported
    /// The leader has seen no verification of the range since its start.
    case notVerified
    case running(startedAt: WallTime)
    case finished(VerificationReport)

    package func encode(into writer: inout ByteWriter) {
        switch self {
        case .notLeader(let leader):
            writer.append(leader == nil ? 0 : 1)
            if let leader { writer.append(address: leader) }
        case .unsupported: writer.append(2)
        case .notVerified: writer.append(3)
        case .running(let startedAt):
            writer.append(4)
            writer.append(bigEndian: startedAt.milliseconds)
        case .finished(let report):
            writer.append(5)
            report.encode(into: &writer)
        }
    }

    package init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        switch try reader.readUInt8(bytes) {
        case 0: self = .notLeader(leader: nil)
        case 1: self = .notLeader(leader: try reader.readWorkerAddress(bytes))
        case 2: self = .unsupported
        case 3: self = .notVerified
        case 4: self = .running(startedAt: WallTime(milliseconds: try reader.readUInt64(bytes)))
        case 5: self = .finished(try VerificationReport(bytes, &reader))
        default: throw ByteShortage()
        }
    }
}
