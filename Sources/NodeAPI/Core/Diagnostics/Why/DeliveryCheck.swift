import Base
import MQTT
import Policy

/// An imagined message, and the client at which a worker checks it. It goes to the worker that has
/// the client's connection, or to any worker if there is none.
package struct DeliveryCheck: Equatable, Sendable, WireRecord {
    /// The client's part in the delivery.
    package enum Role: UInt8, Sendable, WireValue {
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

    package private(set) var role: Role
    package private(set) var name: AdminSessionName
    /// The client's connection, or nil if it is offline.
    package var token: UInt64?
    package private(set) var topic: [UInt8]
    package private(set) var qos: QoS
    package private(set) var payloadBytes: Int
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

    package static var blank: Self {
        Self(.none, .blank, topic: [], qos: .atMostOnce, payloadBytes: 0)
    }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&role)
        name.codeAnyQueue(&wire)
        wire.field(&token)
        wire.bytes16(&topic)
        wire.field(&qos)
        wire.number(&payloadBytes, .u32)
        wire.field(&storedMessages)
        wire.field(&storedBytes)
    }
}
