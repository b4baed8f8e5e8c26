import Base
import Inbox
import MQTT
import NodeAPI
import Policy
import Sinks

/// Conversions to and from the broker's forms of a message. A dead letter is the message without
/// its expiry, and with its reason as the last user property.
extension SinkMessage {
    private static let reasonName = Array("apus-reason".utf8)

    /// Returns nil if the bytes are not a message record. `expiry` counts from `id.time`.
    init?(record: RawSpan) {
        guard let view = try? MessageRecordView.decode(record) else { return nil }
        self.init(topic: record.array(view.topic), payload: record.array(view.payload))
        clientID = Self.shown(publisher: record.array(view.clientID))
        if !view.properties.isEmpty { properties = record.array(view.properties) }
        (time, expiry) = (view.fields.publishedAt, view.fields.expirySeconds)
        (qos, retain, wallOffset) = (view.fields.qos, view.fields.retain, view.fields.wallOffset)
    }

    init(_ message: AdminMessage) {
        self.init(topic: message.topic, payload: message.payload)
        (clientID, properties) = (message.publisher, message.properties.encoded)
        (time, expiry) = (WallTime(milliseconds: message.publishedAt), message.expirySeconds)
        (qos, retain) = (message.qos, message.retain)
    }

    /// A sink's origin becomes `$sink/NAME`.
    private static func shown(publisher id: [UInt8]) -> [UInt8] {
        guard id.first == 0 else { return id }
        let end = SinkQueueID.matches(id) ? id.lastIndex(of: UInt8(ascii: "/")) : nil
        return Array(id[..<(end ?? id.count)].drop { $0 == 0 })
    }

    /// Corrects a time that an earlier release has stamped with a cluster time far in the future.
    mutating func correctFutureTime(wallTime: WallTime, clusterTime: WallTime) {
        guard wallOffset == 0, id.time > wallTime.advanced(bySeconds: 60), clusterTime > wallTime
        else { return }
        wallOffset = wallTime.lead(over: clusterTime) / 1_000 * 1_000
    }

    var byteCount: Int { topic.count + properties.count + payload.count }

    func record(of tenant: TenantName) -> [UInt8] {
        // A record that a source has rejected may have names of any length.
        let (topic, clientID) = (Array(topic.prefix(0xFFFF)), Array(clientID.prefix(0xFFFF)))
        let (tenant, properties, payload) = (tenant.bytes, properties, payload)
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

    func asDeadLetter(reason: String) -> SinkMessage {
        var letter = self
        letter.expiry = nil
        letter.appendUserProperty(
            name: Self.reasonName, value: Array(ConnectorFailure(.message, reason).reason.utf8))
        return letter
    }

    /// Marks a dead letter as received. It is never replayed, and another system chooses its size,
    /// so a large one is shortened.
    func asInboundLetter(of record: StoredConnector) -> SinkMessage {
        var letter = self
        letter.clientID = record.inboundPublisher
        guard byteCount > SinkLimits.inboundLetterBytes else { return letter }
        let reason = letter.removeReason() + " (shortened from \(payload.count) bytes)"
        letter.payload = Array(payload.prefix(SinkLimits.inboundLetterBytes))
        letter.properties = []
        return letter.asDeadLetter(reason: reason)
    }

    /// Turns a dead letter back into its message, and returns the reason.
    @discardableResult
    mutating func removeReason() -> String {
        guard var decoded = AdminProperties(encoded: properties),
            let last = decoded.userProperties.popLast(), last.name == Self.reasonName
        else { return "" }
        properties = decoded.encoded
        return String(decoding: last.value, as: UTF8.self)
    }
}
