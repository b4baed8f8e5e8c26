import Base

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
}
