import Base
import JSONCoding
import NodeAPI

/// A message that waits in a queue or for its time, or a reply.
package struct QueuedMessageBody: ResponseBody {
    /// Set for a delayed message.
    package var id: String?
    package var dueAt: UInt64?
    package var user, address: String?
    package let topic, publisher: String
    package let qos: UInt8
    package let retain, payloadTruncated: Bool
    package let publishedAt: UInt64
    package let expiresAt: UInt64?
    package let payloadBytes: Int
    package let properties: Inline<MessageProperties>
    /// Exactly one is set: `payload` if the returned bytes are UTF-8.
    package let payload, payloadBase64: String?

    package init(_ queued: AdminQueuedMessage) {
        let message = queued.message
        topic = message.topic.text
        publisher = message.publisher.text
        qos = message.qos.rawValue
        retain = message.retain
        publishedAt = message.publishedAt
        expiresAt = message.expirySeconds.map { message.publishedAt + UInt64($0) * 1_000 }
        payloadBytes = queued.payloadBytes
        payloadTruncated = message.payload.count < queued.payloadBytes
        properties = Inline(MessageProperties(message.properties))
        payload = String(validating: message.payload, as: UTF8.self)
        payloadBase64 = payload == nil ? message.payload.base64 : nil
    }
}

/// The MQTT 5 properties of a stored message.
package struct MessageProperties: ResponseBody {
    package let payloadFormatIndicator: UInt8?
    package let contentType, responseTopic, correlationDataBase64: String?
    package let userProperties: [UserPropertyBody]?

    package init(_ properties: AdminProperties) {
        payloadFormatIndicator = properties.payloadFormat
        contentType = properties.contentType?.text
        responseTopic = properties.responseTopic?.text
        correlationDataBase64 = properties.correlationData?.base64
        userProperties =
            properties.userProperties.map {
                UserPropertyBody(name: $0.name.text, value: $0.value.text)
            }.nonEmpty
    }
}
