import Base

/// Identifies one verification among those of a leader's worker: node epoch u64, number u64.
package struct VerificationID: Equatable, Sendable {
    let epoch: LivenessEpoch
    let number: UInt64

    func encode(into writer: inout ByteWriter) {
        writer.append(bigEndian: epoch.rawValue)
        writer.append(bigEndian: number)
    }
}

extension VerificationID {
    init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        epoch = LivenessEpoch(try reader.readUInt64(bytes))
        number = try reader.readUInt64(bytes)
    }
}

/// The messages of replica verification (`verification`): see `RangeHost+Verification`.
///
/// ```
///   version u8 = 1 | kind u8 | fields
///   1 checksum:  range id | verification id | replica u64 | result
///   2 report:    see `VerificationReport`
///   3 retire:    the same
/// ```
package enum VerificationMessage: Equatable, Sendable {
    static let formatVersion: UInt8 = 1

    /// From a replica to the leader.
    case checksum(RangeID, VerificationID, replica: UInt64, ChecksumResult)
    /// From the leader to itself and to every replica that responded.
    case report(VerificationReport)
    /// From the home worker of a replica that differs to its cluster loop.
    case retire(VerificationReport)

    package func send(to address: WorkerAddress, _ sendBuffer: SendBuffer) {
        sendBuffer.send(.verification, to: address) { encode(into: &$0) }
    }

    package func encode(into writer: inout ByteWriter) {
        writer.append(Self.formatVersion)
        switch self {
        case .checksum(let range, let id, let replica, let result):
            writer.append(1)
            writer.append(rangeID: range)
            id.encode(into: &writer)
            writer.append(bigEndian: replica)
            result.encode(into: &writer)
        case .report(let report):
            writer.append(2)
            report.encode(into: &writer)
        case .retire(let report):
            writer.append(3)
            report.encode(into: &writer)
        }
    }

    package init(_ bytes: RawSpan) throws(ByteShortage) {
        var reader = ByteReader(bytes)
        guard try reader.readUInt8(bytes) == Self.formatVersion else { throw ByteShortage() }
        switch try reader.readUInt8(bytes) {
        case 1:
            self = .checksum(
                try reader.readRangeID(bytes), try VerificationID(bytes, &reader),
                replica: try reader.readUInt64(bytes), try ChecksumResult(bytes, &reader))
        case 2: self = .report(try VerificationReport(bytes, &reader))
        case 3: self = .retire(try VerificationReport(bytes, &reader))
        default: throw ByteShortage()
        }
    }
}
