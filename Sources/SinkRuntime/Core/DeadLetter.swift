import Base
import Inbox
import NodeAPI
import Policy
import Queues
import Sinks

/// A message that could not be delivered. It is stored without its expiry, and with its reason as
/// the last user property. The key of a Kafka record comes before that, in base64.
package struct DeadLetter: Sendable {
    fileprivate static let reasonName = Array("apus-reason".utf8)
    fileprivate static let keyName = Array("apus-key".utf8)

    /// Derived from the contents, because a letter can change its place in the queue.
    package let id: String
    /// In a list, it has only the start of the payload.
    package private(set) var message: SinkMessage
    package private(set) var reason = ""
    /// The size of the whole payload.
    package let payloadBytes: Int

    init(_ stored: SinkMessage, payloadBytes: Int? = nil) {
        message = stored
        self.payloadBytes = payloadBytes ?? stored.payload.count
        let numbers = Array("\(stored.time.milliseconds) \(self.payloadBytes)".utf8)
        let start = Array(stored.payload.prefix(InboxLimits.previewPayloadBytes))
        id = String(
            BucketHash.hash(Array([stored.topic, numbers, stored.properties, start].joined())),
            radix: 16)
        guard var decoded = AdminProperties(encoded: stored.properties),
            let last = decoded.userProperties.popLast(), last.name == Self.reasonName
        else { return }
        reason = String(decoding: last.value, as: UTF8.self)
        if decoded.userProperties.last?.name == Self.keyName {
            message.key = Base64.decode(decoded.userProperties.removeLast().value)
        }
        message.properties = decoded.encoded
    }

    /// Whether the end of the payload was not stored.
    var isShortened: Bool {
        payloadBytes <= SinkLimits.inboundLetterBytes && reason.hasSuffix(" bytes)")
            && reason.split(separator: "(").last?.hasPrefix("shortened from ") == true
    }
}

extension SinkMessage {
    func asDeadLetter(reason: String) -> SinkMessage {
        var letter = self
        letter.expiry = nil
        if let key = key.map(Base64.encode), key.count <= 0xFFFF {
            letter.appendUserProperty(name: DeadLetter.keyName, value: key)
        }
        letter.appendUserProperty(
            name: DeadLetter.reasonName,
            value: Array(ConnectorFailure(.message, reason).reason.utf8))
        return letter
    }

    /// Marks a dead letter as received. Another system chooses its size, so one that would crowd
    /// out the others is shortened.
    func asInboundLetter(of record: StoredConnector, within limits: QueueLimits) -> SinkMessage {
        var letter = self
        letter.clientID = record.inboundPublisher
        let room = min(Int(clamping: limits.bytesMax) / 4, ManagementLimits.deadLetterBytes / 2)
        guard byteCount > max(room, SinkLimits.inboundLetterBytes) else { return letter }
        letter.payload = Array(payload.prefix(SinkLimits.inboundLetterBytes))
        letter.properties = []
        let reason = DeadLetter(self).reason.prefix(ConnectorFailure.reasonLengthMax / 2)
        return letter.asDeadLetter(reason: "\(reason) (shortened from \(payload.count) bytes)")
    }
}
