import Base
import NodeAPI
import SinkRuntime

/// A message that could not be delivered. Lists leave out its properties.
package struct DeadLetterBody: ResponseBody {
    package let id, topic, publisher, reason: String
    package let publishedAt: UInt64?
    package let payload, payloadBase64: String?
    package let payloadBytes: Int
    package let payloadTruncated: Bool
    package var retain: Bool?
    package var userProperties: [UserPropertyBody]?
    package var keyBase64: String?

    package init(_ letter: DeadLetter, isDetailed: Bool) {
        let message = letter.message
        id = letter.id
        topic = message.topic.text
        publisher = message.clientID.text
        reason = letter.reason
        publishedAt = message.time.milliseconds.nonZero
        payload = String(validating: message.payload, as: UTF8.self)
        payloadBase64 = payload == nil ? message.payload.base64 : nil
        payloadBytes = letter.payloadBytes
        payloadTruncated = message.payload.count < letter.payloadBytes
        guard isDetailed else { return }
        retain = message.retain
        let properties = AdminProperties(encoded: message.properties).map(MessageProperties.init)
        userProperties = properties?.userProperties ?? []
        keyBase64 = message.key?.base64
    }
}

/// How many dead letters were deleted.
package struct DeadLetterPurgeBody: ResponseBody {
    package let purged: Int

    package init(purged: Int) { self.purged = purged }
}

/// How many dead letters were queued again.
package struct DeadLetterReplayBody: ResponseBody {
    package let replayed, remaining: Int
    package let kept: Int?

    package init(replayed: Int, remaining: Int, kept: Int?) {
        self.replayed = replayed
        self.remaining = remaining
        self.kept = kept
    }
}
