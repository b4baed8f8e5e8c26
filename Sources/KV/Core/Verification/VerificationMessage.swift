import Base

/// Identifies one verification among those of a leader's worker: node epoch u64, number u64.
package struct VerificationID: Equatable, Sendable, WireRecord {
    private(set) var epoch: LivenessEpoch
    private(set) var number: UInt64

    package static var blank: Self { Self(epoch: LivenessEpoch(0), number: 0) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&epoch)
        wire.field(&number)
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
package enum VerificationMessage: Equatable, Sendable, WireMessage {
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

    private enum Kind: UInt8, WireValue { case checksum = 1, report, retire }

    package func write(to wire: inout Wire) {
        wire.version(Self.formatVersion)
        switch self {
        case .checksum(let range, let id, let replica, let result):
            wire.put(Kind.checksum, range, id, replica, result)
        case .report(let report): wire.put(Kind.report, report)
        case .retire(let report): wire.put(Kind.retire, report)
        }
    }

    package static func read(from wire: inout Wire) -> Self {
        wire.version(formatVersion)
        return switch wire.read() as Kind {
        case .checksum: .checksum(wire.read(), wire.read(), replica: wire.read(), wire.read())
        case .report: .report(wire.read())
        case .retire: .retire(wire.read())
        }
    }
}
