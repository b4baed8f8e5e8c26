import Base
import Inbox
import MQTT
import NodeAPI
import Policy
import Sinks

/// Conversions to and from the broker's forms of a message.
extension SinkMessage {
    /// A publish time may be this far ahead merely because the clocks of nodes differ.
    private static let clockErrorSeconds: UInt64 = 60

    /// Returns nil if the bytes are not a message record. `expiry` counts from `id.time`.
    package init?(record: RawSpan) {
        guard let view = try? MessageRecordView.decode(record) else { return nil }
        self.init(topic: record.array(view.topic), payload: record.array(view.payload))
        clientID = Self.shown(publisher: record.array(view.clientID))
        if !view.properties.isEmpty { properties = record.array(view.properties) }
        time = view.fields.publishedAt
        expiry = view.fields.expirySeconds
        qos = view.fields.qos
        retain = view.fields.retain
        wallOffset = view.fields.wallOffset
    }

    package init(_ message: AdminMessage) {
        self.init(topic: message.topic, payload: message.payload)
        clientID = message.publisher
        properties = message.properties.encoded
        time = WallTime(milliseconds: message.publishedAt)
        expiry = message.expirySeconds
        qos = message.qos
        retain = message.retain
    }

    /// Has only the start of the payload.
    package init(_ preview: MessagePreview) {
        self.init(topic: preview.topic, payload: preview.payload)
        clientID = Self.shown(publisher: preview.publisher)
        properties = preview.properties
        time = WallTime(milliseconds: preview.publishedAt)
        retain = preview.retain
    }

    /// A sink's origin becomes `$sink/NAME`.
    private static func shown(publisher id: [UInt8]) -> [UInt8] {
        let role = QueueRole(id)
        if role.isClient { return id }
        let end = role.hasOrigin ? id.lastIndex(of: UInt8(ascii: "/")) : nil
        return Array(QueueRole.displayName(of: id[..<(end ?? id.count)]))
    }

    /// Corrects a time that an earlier release has stamped with a cluster time far in the future.
    package mutating func correctFutureTime(wallTime: WallTime, clusterTime: WallTime) {
        guard wallOffset == 0, id.time > wallTime.advanced(bySeconds: Self.clockErrorSeconds),
            clusterTime > wallTime
        else { return }
        wallOffset = wallTime.lead(over: clusterTime) / 1_000 * 1_000
    }

    package var byteCount: Int { topic.count + properties.count + payload.count }

    package func record(of tenant: TenantName) -> [UInt8] {
        // A record that a source has rejected may have names of any length.
        let topic = Array(topic.prefix(0xFFFF))
        let clientID = Array(clientID.prefix(0xFFFF))
        let tenant = tenant.bytes
        let properties = properties
        let payload = payload
        let encoding = MessageRecordEncoding(
            MessageRecordFields(
                qos: qos, retain: retain, expirySeconds: expiry, publishedAt: id.time,
                publisherHash: MessageRecord.publisherHash(tenant: tenant, clientID: clientID),
                wallOffset: wallOffset),
            tenantSize: tenant.count, clientIDSize: clientID.count, topicSize: topic.count,
            propertiesSize: properties.count, payloadSize: payload.count)
        var writer = ByteWriter(capacity: encoding.size)
        encoding.write(
            into: &writer, tenant: tenant.span.bytes, clientID: clientID.span.bytes,
            topic: topic.span.bytes, properties: properties.span.bytes, payload: payload.span.bytes)
        return writer.array
    }
}
