import Base
import RangeAPI

/// Stores a message until it is due. Its result is a status.
package struct DelayCommand: Equatable, Sendable {
    package let tenant: [UInt8]
    let topicHash: UInt32
    /// The message is due at that `DelayedID.dueAt`, but no sooner than this long after it is
    /// stored.
    let dueAt: UInt64
    let delayMilliseconds: UInt64
    /// A `MessageEnvelope`.
    package let envelope: [UInt8]
    /// Set if an outbox may repeat the command.
    package var source: OutboxSource?

    package init(
        tenant: [UInt8], topic: [UInt8], dueAt: WallTime, delayMilliseconds: UInt64,
        envelope: [UInt8]
    ) {
        self.tenant = tenant
        topicHash = DelayedShards.hash(of: topic)
        self.dueAt = dueAt.milliseconds
        self.delayMilliseconds = delayMilliseconds
        self.envelope = envelope
    }

    /// A message for a wall time, which downtime does not move.
    package init(tenant: [UInt8], topic: [UInt8], date: WallTime, envelope: [UInt8]) {
        let dueAt = WallTime(milliseconds: DelayedID(date: date, number: 0).dueAt)
        self.init(
            tenant: tenant, topic: topic, dueAt: dueAt, delayMilliseconds: 0, envelope: envelope)
    }

    package var shard: SessionName {
        DelayedShards.name(DelayedShards.shard(of: topicHash), of: tenant)
    }

    /// The form in which the command waits in a publisher's outbox, in place of a message record.
    package var outboxEntry: [UInt8] {
        var writer = ByteWriter(capacity: envelope.count + 128)
        writer.append(Self.marker)
        encode(into: &writer)
        return writer.array
    }

    private static var marker: UInt8 { 0xFE }

    package init?(outboxEntry bytes: [UInt8]) {
        guard bytes.first == Self.marker else { return nil }
        self = bytes.dropFirst().withUnsafeBytes {
            var fields = FieldReader($0)
            return DelayCommand(&fields)
        }
    }

    func encode(into writer: inout ByteWriter) {
        writer.append(lengthPrefixed16: tenant)
        writer.append(bigEndian: topicHash)
        for field in [dueAt, delayMilliseconds] { writer.append(bigEndian: field) }
        writer.append(bytes32: envelope)
        source?.encode(into: &writer)
    }

    init(_ fields: inout FieldReader) {
        tenant = fields.bytes16()
        topicHash = fields.u32()
        dueAt = min(fields.u64(), InboxLimits.timeMax)
        delayMilliseconds = min(fields.u64(), InboxLimits.durationMax)
        envelope = fields.bytes32()
        if fields.remaining > 0 { source = OutboxSource(&fields) }
    }
}
