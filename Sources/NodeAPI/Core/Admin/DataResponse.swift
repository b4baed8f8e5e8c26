import Base
import Inbox
import MQTT

/// The response to a `DataRequest`. An empty cursor means that no part is left.
///
/// ```
///   kind u8 | fields
/// ```
package enum DataResponse: Equatable, Sendable {
    case groups([AdminGroup], cursor: [UInt8])
    case queue([AdminQueuedMessage], cursor: [UInt8])
    /// The number of connections, sessions or retained messages that the request has removed.
    case removed(Int, cursor: [UInt8])
    case keyed(AdminKeyedOutcome)
    case retained([RetainedPreview], cursor: [UInt8])

    private enum Kind: UInt8 { case groups = 1, queue, removed, keyed, retained = 32 }

    func encode(into writer: inout ByteWriter) {
        switch self {
        case .groups(let groups, let cursor):
            writer.append(Kind.groups.rawValue)
            writer.append(list: groups) { $1.encode(into: &$0) }
            writer.append(bytes32: cursor)
        case .queue(let messages, let cursor):
            writer.append(Kind.queue.rawValue)
            writer.append(list: messages) {
                $1.message.encode(into: &$0)
                $0.append(amount: $1.payloadBytes)
            }
            writer.append(bytes32: cursor)
        case .removed(let count, let cursor):
            writer.append(Kind.removed.rawValue)
            writer.append(amount: count)
            writer.append(bytes32: cursor)
        case .retained(let messages, let cursor):
            writer.append(Kind.retained.rawValue)
            writer.append(list: messages) { $1.encode(into: &$0) }
            writer.append(bytes32: cursor)
        case .keyed(let outcome):
            writer.append(Kind.keyed.rawValue)
            writer.append(outcome.rawValue)
        }
    }

    init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        let kind: Kind = try reader.code(bytes)
        switch kind {
        case .groups:
            let groups = try reader.list(bytes, of: AdminGroup.init)
            self = .groups(groups, cursor: try reader.bytes32(bytes))
        case .queue:
            let messages = try reader.list(bytes) { reader throws(ByteShortage) in
                AdminQueuedMessage(
                    message: try AdminMessage(bytes, &reader),
                    payloadBytes: try reader.amount(bytes))
            }
            self = .queue(messages, cursor: try reader.bytes32(bytes))
        case .removed: self = .removed(try reader.amount(bytes), cursor: try reader.bytes32(bytes))
        case .retained:
            let messages = try reader.list(bytes, of: RetainedPreview.init)
            self = .retained(messages, cursor: try reader.bytes32(bytes))
        case .keyed:
            let outcome: AdminKeyedOutcome = try reader.code(bytes)
            self = .keyed(outcome)
        }
    }
}

/// The outcome of `publishOnce` (the first four cases) or of `publishState` (the others).
package enum AdminKeyedOutcome: UInt8, Sendable {
    case stored = 1
    /// The key is known, with the same message.
    case duplicate
    /// The key is known, with a different message.
    case keyReused
    /// The tenant has too many keys, or too many messages that await their fan-out.
    case keysFull
    case pending
    case complete
    /// The fan-out is complete, but a full queue has refused the message.
    case queueFull
}

/// A message in a queue. Its QoS and retain flag are those of the delivery.
package struct AdminQueuedMessage: Equatable, Sendable {
    /// The message, with at most `InboxLimits.previewPayloadBytes` of its payload.
    package var message: AdminMessage
    /// The size of the whole payload.
    package var payloadBytes: Int

    package init(message: AdminMessage, payloadBytes: Int) {
        self.message = message
        self.payloadBytes = payloadBytes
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

/// A shared group; see `GroupSummary`.
package struct AdminGroup: Equatable, Sendable {
    package var name: [UInt8]
    package var members: Int
    package var onlineMembers: Int
    package var queuedMessages: Int
    package var queuedBytes: Int
    package var leasedMessages: Int

    package init(_ summary: GroupSummary) {
        name = summary.name
        members = Int(summary.members)
        onlineMembers = Int(summary.onlineMembers)
        queuedMessages = Int(summary.queuedMessages)
        queuedBytes = Int(clamping: summary.queuedBytes)
        leasedMessages = Int(summary.leasedMessages)
    }

    func encode(into writer: inout ByteWriter) {
        writer.append(lengthPrefixed16: name)
        for amount in [members, onlineMembers, queuedMessages, queuedBytes, leasedMessages] {
            writer.append(amount: amount)
        }
    }

    init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        name = try reader.bytes16(bytes)
        members = try reader.amount(bytes)
        onlineMembers = try reader.amount(bytes)
        queuedMessages = try reader.amount(bytes)
        queuedBytes = try reader.amount(bytes)
        leasedMessages = try reader.amount(bytes)
    }
}
