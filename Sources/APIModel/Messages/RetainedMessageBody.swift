import Base
import NodeAPI

/// A whole retained message.
package struct RetainedMessageBody: ResponseBody {
    package let topic, publisher: String
    package let qos: UInt8
    package let publishedAt, expiresAt: UInt64?
    package let properties: Inline<MessageProperties>
    /// Exactly one is set: `payload` if the payload is UTF-8.
    package var payload, payloadBase64: String?

    package init(_ message: AdminMessage, expiresAt: UInt64) {
        topic = message.topic.text
        publisher = message.publisher.text
        qos = message.qos.rawValue
        publishedAt = message.publishedAt == 0 ? nil : message.publishedAt
        self.expiresAt = expiresAt == 0 ? nil : expiresAt
        properties = Inline(MessageProperties(message.properties))
        payload = String(validating: message.payload, as: UTF8.self)
        payloadBase64 = payload == nil ? message.payload.base64 : nil
    }
}

/// A retained message in a list.
package struct RetainedTopicBody: ResponseBody {
    package let topic: String
    package let qos: UInt8
    package let byteCount, payloadBytes: Int
    package let publishedAt, expiresAt: UInt64?
    package let payload, payloadBase64: String?
    package let truncated: Bool?

    package init(_ item: RetainedPreview, hasPayload: Bool) {
        (topic, qos) = (item.topic.text, item.qos.rawValue)
        (byteCount, payloadBytes) = (item.recordBytes, item.payloadBytes)
        let preview = hasPayload ? PayloadPreview(item.payload, of: item.payloadBytes) : nil
        (payload, payloadBase64, truncated) = (preview?.text, preview?.base64, preview?.truncated)
        publishedAt = item.publishedAt == 0 ? nil : item.publishedAt
        expiresAt = item.expiresAt == 0 ? nil : item.expiresAt
    }
}

/// Messages to retain without delivering them.
package struct RetainedImportBody: Decodable {
    package let retained: [PublishBody]
}
