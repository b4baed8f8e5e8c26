import Base

/// How and when the connection of a will ended. Recorded from `ClusterVersion.isolation` on.
///
/// ```
///   0 (1 bit) | message time in milliseconds        its worker closed it
///   1 (1 bit) | epoch                               that epoch of its node was fenced
/// ```
package struct WillCause: Equatable, Sendable {
    package static let unknown = WillCause(rawValue: 0)
    private static var lostBit: UInt64 { 1 << 63 }

    private let rawValue: UInt64

    package static func closed(at time: WallTime) -> WillCause {
        WillCause(rawValue: time.milliseconds & ~lostBit)
    }

    package static func nodeLost(_ epoch: LivenessEpoch) -> WillCause {
        WillCause(rawValue: epoch.rawValue | lostBit)
    }

    package var closedAt: WallTime? {
        self == .unknown || lostEpoch != nil ? nil : WallTime(milliseconds: rawValue)
    }

    package var lostEpoch: LivenessEpoch? {
        rawValue & Self.lostBit == 0 ? nil : LivenessEpoch(rawValue & ~Self.lostBit)
    }

    /// Appends nothing if the cause is unknown, so it must be the last field.
    func encode(into writer: inout ByteWriter) {
        if self != .unknown { writer.append(bigEndian: rawValue) }
    }

    static func decode(_ fields: inout FieldReader) -> WillCause {
        guard fields.remaining > 0 else { return .unknown }
        let cause = WillCause(rawValue: fields.u64())
        if cause == .unknown { fields.fail() }
        return cause
    }
}
