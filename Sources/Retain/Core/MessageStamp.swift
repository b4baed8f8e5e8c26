import Base
import MQTT

/// Who published a retained message, and when. It is derived from the record and kept in memory, so
/// that a late will can be judged without a read.
///
/// ```
///   publication time in milliseconds, 0 for a will (42 bits) | publisher hash (22 bits)
/// ```
struct MessageStamp: Equatable, BitwiseCopyable {
    private static var publisherBits: UInt64 { 22 }
    private var rawValue: UInt64 = 0

    init(publisherHash: UInt64, at time: WallTime) {
        rawValue =
            time.milliseconds << Self.publisherBits | publisherHash & (1 << Self.publisherBits - 1)
    }

    init(record: RawSpan) {
        guard let origin = MessageRecord.origin(of: record) else { return }
        self = Self(
            publisherHash: origin.publisherHash, at: origin.isWill ? .zero : origin.publishedAt)
    }

    func isAfter(_ time: WallTime) -> Bool { rawValue >> Self.publisherBits > time.milliseconds }

    func isFrom(_ publisherHash: UInt64) -> Bool {
        (rawValue ^ publisherHash) & (1 << Self.publisherBits - 1) == 0
    }
}
