import Base
import MQTT
import Policy

/// An imagined message, and the client at which a worker checks it. It goes to the worker that has
/// the client's connection, or to any worker if there is none.
package struct DeliveryCheck: Equatable, Sendable {
    /// The client's part in the delivery.
    package enum Role: UInt8, Sendable {
        /// No client: only the tenant's limits on publishes are checked.
        case none
        case publisher
        /// The client has a matching subscription, and `qos` is that of the delivery.
        case subscriber
        /// Like `subscriber`, through a shared group, which has a queue of its own.
        case groupMember
        /// The client has no matching subscription.
        case unsubscribed
    }

    package let role: Role
    package let name: AdminSessionName
    /// The client's connection, or nil if it is offline.
    package var token: UInt64?
    package let topic: [UInt8]
    package let qos: QoS
    package let payloadBytes: Int
    /// The queue of a persistent session or of the member's group, which only its range knows.
    package var storedMessages = 0
    package var storedBytes = 0

    package init(
        _ role: Role, _ name: AdminSessionName, topic: [UInt8], qos: QoS, payloadBytes: Int
    ) {
        self.role = role
        self.name = name
        self.topic = topic
        self.qos = qos
        self.payloadBytes = payloadBytes
    }

    /// The size of the PUBLISH packet, without properties.
    package func packetBytes(_ version: ProtocolVersion) -> Int {
        let body =
            2 + topic.count + (qos == .atMostOnce ? 0 : 2) + (version == .v5 ? 1 : 0) + payloadBytes
        return body + 2 + [1 << 7, 1 << 14, 1 << 21].count { body >= $0 }
    }

    func encode(into writer: inout ByteWriter) {
        writer.append(role.rawValue)
        writer.append(text: name.tenant.text)
        writer.append(lengthPrefixed16: name.clientID)
        writer.append(optional: token) { $0.append(bigEndian: $1) }
        writer.append(lengthPrefixed16: topic)
        writer.append(qos.rawValue)
        writer.append(bigEndian: UInt32(clamping: payloadBytes))
        writer.append(amount: storedMessages)
        writer.append(amount: storedBytes)
    }

    init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        role = try reader.code(bytes)
        name = AdminSessionName(
            tenant: try reader.tenant(bytes), clientID: try reader.bytes16(bytes))
        token = try reader.flag(bytes) ? try reader.readUInt64(bytes) : nil
        topic = try reader.bytes16(bytes)
        qos = try reader.qos(bytes)
        payloadBytes = Int(try reader.readUInt32(bytes))
        storedMessages = try reader.amount(bytes)
        storedBytes = try reader.amount(bytes)
    }
}
