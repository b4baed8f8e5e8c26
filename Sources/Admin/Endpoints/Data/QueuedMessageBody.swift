import NodeAPI

/// A message that waits in a queue or for its time, or a reply.
struct QueuedMessageBody: Encodable {
    /// Set for a delayed message.
    var id: String?
    var dueAt: UInt64?
    var user, address: String?
    let topic, publisher: String
    let qos: UInt8
    let retain, payloadTruncated: Bool
    let publishedAt: UInt64
    let expiresAt: UInt64?
    let payloadBytes: Int
    let payloadFormatIndicator: UInt8?
    let contentType, responseTopic, correlationDataBase64: String?
    let userProperties: [UserPropertyBody]?
    /// Exactly one is set: `payload` if the returned bytes are UTF-8.
    let payload, payloadBase64: String?

    init(_ queued: AdminQueuedMessage) {
        let message = queued.message
        let properties = queued.message.properties
        topic = message.topic.text
        publisher = message.publisher.text
        qos = message.qos.rawValue
        retain = message.retain
        publishedAt = message.publishedAt
        expiresAt = message.expirySeconds.map { message.publishedAt + UInt64($0) * 1_000 }
        payloadBytes = queued.payloadBytes
        payloadTruncated = message.payload.count < queued.payloadBytes
        payloadFormatIndicator = properties.payloadFormat
        contentType = properties.contentType?.text
        responseTopic = properties.responseTopic?.text
        correlationDataBase64 = properties.correlationData?.base64
        let pairs = properties.userProperties.map {
            UserPropertyBody(name: $0.name.text, value: $0.value.text)
        }
        userProperties = pairs.isEmpty ? nil : pairs
        payload = String(validating: message.payload, as: UTF8.self)
        payloadBase64 = payload == nil ? message.payload.base64 : nil
    }
}
