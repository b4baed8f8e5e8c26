import Base
import MQTT

/// The rows of retained messages that come from another broker.
extension RetainKeys {
    /// The stored value of a message that is retained at `time`.
    package static func value(record: [UInt8], expiresAt: WallTime?, at time: WallTime) -> [UInt8] {
        var value = ByteWriter(capacity: valueHead + record.count)
        value.append(valueVersion)
        value.append(bigEndian: time.milliseconds << 16)
        value.append(bigEndian: expiresAt?.milliseconds ?? UInt64.max)
        value.append(record)
        return value.array
    }

    /// Ages a restored row. Returns the new deadline if the message has an expiry of its own.
    package static func age(_ value: inout [UInt8], by expiry: RestoredExpiry) -> WallTime? {
        guard let deadline = expiry.age(recordAt: valueHead, in: &value) else { return nil }
        let offset = valueHead - MemoryLayout<UInt64>.size
        RestoredExpiry.limit(deadlineAt: offset, in: &value, to: deadline)
        return deadline
    }
}
