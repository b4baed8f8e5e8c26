import Base
import RangeAPI
import MQTT

/// Who published a retained message, and when. It is derived from the record and kept in memory, so
/// that wills can be ordered without a read.
///
/// ```
///   0 (1 bit) | publication time in milliseconds (42 bits) | publisher hash (21 bits)
///   1 (1 bit) | inbox bucket of a will's client (42 bits)  | publisher hash (21 bits)
/// ```
struct MessageStamp: Equatable, BitwiseCopyable {
    private static var publisherBits: UInt64 { 21 }
    private static var publisherMask: UInt64 { 1 << publisherBits - 1 }
    private static var willBit: UInt64 { 1 << 63 }
    private var rawValue: UInt64 = 0

    init(record: RawSpan) {
        guard let origin = MessageRecord.origin(of: record) else { return }
        rawValue = origin.publisherHash & Self.publisherMask
        if origin.isWill, let view = try? MessageRecordView.decode(record) {
            let bucket = KeySchema.bucket(
                tenant: record.extracting(view.tenant.range),
                id: record.extracting(view.clientID.range))
            rawValue |= Self.willBit | UInt64(bucket) << Self.publisherBits
        } else {
            rawValue |= (origin.publishedAt.milliseconds << Self.publisherBits) & ~Self.willBit
        }
    }

    private var isWill: Bool { rawValue & Self.willBit != 0 }

    func isAfter(_ time: WallTime) -> Bool {
        !isWill && rawValue >> Self.publisherBits > time.milliseconds
    }

    func isFrom(_ publisherHash: UInt64) -> Bool {
        (rawValue ^ publisherHash) & Self.publisherMask == 0
    }

    func hasPublisher(of other: MessageStamp) -> Bool { isFrom(other.rawValue) }

    /// The inbox bucket of this will, if `next` is another client's publish.
    func willBucket(before next: MessageStamp) -> UInt16? {
        guard isWill, !next.isWill, !hasPublisher(of: next) else { return nil }
        return UInt16(truncatingIfNeeded: rawValue >> Self.publisherBits)
    }
}
