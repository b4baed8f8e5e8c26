import Base
import MQTT

/// The will of a connection, without its payload.
package struct WillSummary: Equatable, Sendable, WireRecord {
    package private(set) var topic: [UInt8] = []
    package private(set) var qos = QoS.atMostOnce
    package private(set) var retain = false
    package private(set) var payloadBytes = 0
    package private(set) var delaySeconds: UInt32 = 0

    private init() {}

    package init(_ will: WillMessage) {
        (topic, qos, retain) = (will.topic, will.qos, will.retain)
        (payloadBytes, delaySeconds) = (will.payload.count, will.delayInterval)
    }

    package static var blank: Self { Self() }

    package mutating func code(_ wire: inout Wire) {
        wire.bytes16(&topic)
        wire.field(&qos)
        wire.field(&retain)
        wire.field(&payloadBytes)
        wire.field(&delaySeconds)
    }
}
