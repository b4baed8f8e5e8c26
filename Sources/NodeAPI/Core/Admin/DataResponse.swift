import Base
import Inbox
import MQTT

/// The response to a `DataRequest`. An empty cursor means that no part is left.
///
/// ```
///   kind u8 | fields
/// ```
package enum DataResponse: Equatable, Sendable, WireMessage {
    case queue([AdminQueuedMessage], cursor: [UInt8])
    /// The number of connections that the request has closed.
    case removed(Int, cursor: [UInt8])
    case keyed(AdminKeyedOutcome)

    /// Never reuse a missing number: an earlier release has given it another meaning.
    private enum Kind: UInt8, WireValue {
        case queue = 2
        case removed = 3
        case keyed = 4
    }

    package func write(to wire: inout Wire) {
        switch self {
        case .queue(let messages, let cursor): wire.put(Kind.queue, messages, Bytes32(cursor))
        case .removed(let count, let cursor): wire.put(Kind.removed, count, Bytes32(cursor))
        case .keyed(let outcome): wire.put(Kind.keyed, outcome)
        }
    }

    package static func read(from wire: inout Wire) -> Self {
        switch wire.read() as Kind {
        case .queue: .queue(wire.read(), cursor: wire.bytes32())
        case .removed: .removed(wire.read(), cursor: wire.bytes32())
        case .keyed: .keyed(wire.read())
        }
    }
}

/// The outcome of `publishOnce` (the first four cases) or of `publishState` (the others).
package enum AdminKeyedOutcome: UInt8, Sendable, WireValue {
    case stored = 1
    /// The key is known, with the same message.
    case duplicate
    /// The key is known, with a different message.
    case keyReused
    /// The tenant has too many keys, or too many messages that await their fan-out.
    case keysFull
    case pending
    /// The fan-out is complete, and its outcome was not recorded.
    case complete
    /// The fan-out is complete, but a full queue has refused the message.
    case queueFull
    /// The fan-out is complete, with the `AdminPublishOutcome` of this name.
    case delivered, noMatchingSubscribers, dropped
}

/// A message in a queue. Its QoS and retain flag are those of the delivery.
package struct AdminQueuedMessage: Equatable, Sendable, WireRecord {
    /// The message, with at most `InboxLimits.previewPayloadBytes` of its payload.
    package var message: AdminMessage
    /// The size of the whole payload.
    package var payloadBytes: Int

    package init(message: AdminMessage, payloadBytes: Int) {
        self.message = message
        self.payloadBytes = payloadBytes
    }

    package static var blank: Self { Self(message: .blank, payloadBytes: 0) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&message)
        wire.field(&payloadBytes)
    }
}

extension AdminQueuedMessage {
    package init(_ preview: MessagePreview) {
        message = AdminMessage(topic: preview.topic)
        message.qos = QoS(rawValue: preview.qos) ?? .atMostOnce
        message.retain = preview.retain
        message.expirySeconds = preview.expirySeconds
        message.publishedAt = preview.publishedAt
        message.publisher = preview.publisher
        message.properties = AdminProperties(encoded: preview.properties) ?? AdminProperties()
        message.payload = preview.payload
        payloadBytes = Int(preview.payloadBytes)
    }
}
