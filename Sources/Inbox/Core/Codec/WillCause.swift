import Base

/// How and when the connection of a will ended. Recorded from `ClusterVersion.isolation` on.
///
/// ```
///   0 (1 bit) | message time in milliseconds        its worker closed it
///   10 (2 bits) | epoch                             that epoch of its node was fenced
///   11 (2 bits) | range time (42 bits) | epoch      the same, with the time of the fence
/// ```
package struct WillCause: Equatable, Sendable {
    package static let unknown = WillCause(rawValue: 0)
    private static var lostBit: UInt64 { 1 << 63 }

    private static var timedBit: UInt64 { 1 << 62 }
    private static var epochBits: UInt64 { 20 }

    private let rawValue: UInt64

    package static func closed(at time: WallTime) -> WillCause {
        WillCause(rawValue: time.milliseconds & ~lostBit)
    }

    /// The time is left out if it is zero, or if one of the two does not fit.
    package static func nodeLost(_ epoch: LivenessEpoch, at time: WallTime = .zero) -> WillCause {
        guard time != .zero, time.milliseconds < timedBit >> epochBits,
            epoch.rawValue >> epochBits == 0
        else { return WillCause(rawValue: epoch.rawValue | lostBit) }
        return WillCause(
            rawValue: lostBit | timedBit | time.milliseconds << epochBits | epoch.rawValue)
    }

    package var fencedAt: WallTime? {
        let flags = Self.lostBit | Self.timedBit
        guard rawValue & flags == flags else { return nil }
        return WallTime(milliseconds: (rawValue & ~flags) >> Self.epochBits)
    }

    package var closedAt: WallTime? {
        self == .unknown || lostEpoch != nil ? nil : WallTime(milliseconds: rawValue)
    }

    package var lostEpoch: LivenessEpoch? {
        guard rawValue & Self.lostBit != 0 else { return nil }
        return LivenessEpoch(rawValue & (fencedAt == nil ? ~Self.lostBit : 1 << Self.epochBits - 1))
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
