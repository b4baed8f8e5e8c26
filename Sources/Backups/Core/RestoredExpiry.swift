import Base
import MQTT

/// Makes the Message Expiry Interval of a restored message end at its original date.
///
/// A restored node continues at the range time of its backup, so that sessions and streams do not
/// age. A message with an expiry of its own must age all the same.
struct RestoredExpiry {
    /// The position of the interval in a message record.
    private static var intervalOffset: Int { 4 }

    private let rangeTime: WallTime
    private let wallTime: WallTime

    /// `rangeTime` is the time of the backup, and `wallTime` that of the restore.
    init(rangeTime: WallTime, wallTime: WallTime) {
        self.rangeTime = rangeTime
        self.wallTime = wallTime
    }

    func hasPassed(_ deadline: WallTime) -> Bool { deadline <= rangeTime }

    /// Shortens the interval of the record that ends a row. Returns the new deadline in range time,
    /// or nil if the message does not expire.
    func age(recordAt start: Int, in row: inout [UInt8]) -> WallTime? {
        let fields = row.dropFirst(start).withUnsafeBytes {
            try? MessageRecordView.decode(RawSpan(_unsafeBytes: $0)).fields
        }
        guard let fields, let interval = fields.expirySeconds else { return nil }
        let uncounted =
            wallTime.lead(over: fields.wallTime) - rangeTime.lead(over: fields.publishedAt)
        let shortened = UInt32(clamping: Int64(interval) - max(uncounted, 0) / 1_000)
        Self.write(shortened, at: start + Self.intervalOffset, in: &row)
        return shortened == 0
            ? rangeTime : fields.publishedAt.advanced(bySeconds: UInt64(shortened))
    }

    /// Brings forward a deadline that a row stores beside its record.
    static func limit(deadlineAt offset: Int, in row: inout [UInt8], to limit: WallTime) {
        let stored = row.withUnsafeBytes {
            $0.loadUnaligned(fromByteOffset: offset, as: UInt64.self)
        }
        write(min(UInt64(bigEndian: stored), limit.milliseconds), at: offset, in: &row)
    }

    private static func write(
        _ value: some FixedWidthInteger, at offset: Int, in row: inout [UInt8]
    ) {
        withUnsafeBytes(of: value.bigEndian) {
            row.replaceSubrange(offset..<offset + $0.count, with: $0)
        }
    }
}
