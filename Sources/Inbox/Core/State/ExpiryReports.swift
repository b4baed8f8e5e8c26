import Base
import MQTT

/// The reports of expired messages, while the leader reads the topic of one message for each. The
/// index of a queue has no topics.
///
/// The reports of one call share a read. A report beyond the limits names no topic.
struct ExpiryReports {
    private struct Report {
        let message: InboxDroppedMessage
        /// The position of its row or shared body among the keys.
        let position: Int?
        let isShared: Bool
    }

    /// These bound the memory of the reads, which serve only the log.
    private static var readsMax: Int { 4 }
    private static var readBytesMax: Int { 1 << 20 }

    private var added: [Report] = []
    private var keys: [[UInt8]] = []
    private var byteCount = 0
    private var reading: [UInt64: [Report]] = [:]

    var hasAdded: Bool { !added.isEmpty }

    /// `key` is that of the row or shared body with the record, which has `bytes`.
    mutating func add(_ message: InboxDroppedMessage, key: [UInt8], isShared: Bool, bytes: Int) {
        var position = isShared ? keys.lastIndex(of: key) : nil
        if position == nil, reading.count < Self.readsMax, byteCount + bytes <= Self.readBytesMax {
            position = keys.count
            keys.append(key)
            byteCount += bytes
        }
        added.append(Report(message: message, position: position, isShared: isShared))
    }

    /// Returns the keys to read for the added reports. Call `complete` at once if there are none.
    mutating func beginRead(_ token: UInt64) -> [[UInt8]] {
        reading[token] = exchange(&added, with: [])
        byteCount = 0
        return exchange(&keys, with: [])
    }

    /// Returns the reports of a read, or none if the token is of another read.
    mutating func complete(_ token: UInt64, _ values: [[UInt8]?]) -> [InboxDroppedMessage] {
        (reading.removeValue(forKey: token) ?? []).map { report in
            guard let value = report.position.flatMap({ values[$0] }),
                let record = report.isShared ? value.dropFirst() : StoredEntry.decode(value)?.record
            else { return report.message }
            var message = report.message
            message.topic = record.withUnsafeBytes(Self.topic)
            return message
        }
    }

    private static func topic(of record: UnsafeRawBufferPointer) -> [UInt8] {
        guard let view = try? MessageRecordView.decode(RawSpan(_unsafeBytes: record)) else {
            return []
        }
        return [UInt8](record[view.topic.range])
    }
}
