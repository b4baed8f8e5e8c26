import Base
import MQTT
import Sinks

/// Encodes a bridge's messages within the limits of its definition and of one CONNACK.
struct PublishEncoder {
    private let qos: QoS
    private let bridge: MQTTDestination
    private let version: ProtocolVersion
    private let mayRetain: Bool
    private let packetBytesMax: Int

    init(_ bridge: MQTTDestination, _ limits: ConnackProperties, version: ProtocolVersion) {
        self.bridge = bridge
        self.version = version
        qos = min(bridge.maximumQoS, limits.maximumQoS)
        mayRetain = limits.retainAvailable
        packetBytesMax = min(bridge.maximumPacketSize, Int(limits.maximumPacketSize ?? .max))
    }

    /// Whether the broker can refuse a message without closing the connection.
    var mayBeRefused: Bool { version == .v5 }

    /// Returns the QoS with which the message was written.
    func encode(_ original: SinkMessage, packetID: UInt16, into writer: inout ByteWriter)
        throws(TemplateError) -> QoS
    {
        let message = try bridge.outgoing(original)
        let qos = min(qos, message.qos)
        let fields = PublishFields(
            version: version, qos: qos, dup: false, retain: message.retain && mayRetain,
            packetID: packetID, topicAlias: 0, messageExpiry: message.expiry)
        let size = PublishEncoding(
            fields, topicSize: message.topic.count + 2, forwardedSize: message.properties.count,
            payloadSize: message.payload.count, subscriptionIDs: .init(start: nil, count: 0)
        ).totalSize
        guard size <= packetBytesMax else {
            throw TemplateError(
                "the packet of \(size) bytes is too large: \(bridge.remote.address) accepts "
                    + "\(packetBytesMax)")
        }
        PublishEncoding.encode(
            fields, topic: message.topic, forwarded: message.properties, subscriptionIDs: [],
            payload: message.payload, into: &writer)
        return qos
    }
}
