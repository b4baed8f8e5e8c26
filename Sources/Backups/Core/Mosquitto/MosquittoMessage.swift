import Base
import MQTT
import Policy

/// A message in a mosquitto.db, which queues and retained topics refer to. Its fields are valid.
package struct MosquittoMessage {
    package let topic: [UInt8]
    /// The publisher's client ID, which is empty for the broker, and its user name.
    package let clientID: [UInt8]
    package let user: [UInt8]
    /// The port of the publisher's listener, or 0.
    package let port: UInt16
    package let expiresAt: WallTime?
    /// A `MessageRecord` of the default tenant.
    package let record: [UInt8]
    package let hasPayload: Bool
    /// Whether its publisher set RETAIN.
    package let asksToRetain: Bool
    /// The number of queues and topics that refer to it.
    package internal(set) var references = 0

    /// mosquitto does not store when a message was published, so the record has the time `now`.
    init(_ chunk: inout MosquittoChunk, now: WallTime) throws(PolicyFileError) {
        expiresAt = try chunk.time()
        let payloadCount = Int(try chunk.number(UInt32.self))
        try chunk.take(2)
        let counts = try (clientID: chunk.length(), user: chunk.length(), topic: chunk.length())
        port = try chunk.number(UInt16.self)
        let qos = try chunk.qos()
        let retain = try chunk.number(UInt8.self) != 0
        let clientID = try chunk.text(counts.clientID)
        user = try chunk.text(counts.user)
        let topic = try chunk.text(counts.topic)
        let verdict = topic.withRawSpan { TextScan.check($0, ByteRange(whole: $0), .topicName) }
        guard !topic.isEmpty, verdict == .valid else { throw chunk.damage("a topic is invalid") }
        guard chunk.rest.count <= VariableByteInteger.maximum else {
            throw chunk.damage("a message is larger than MQTT allows")
        }
        let payload = try chunk.take(payloadCount)
        let properties = try chunk.properties().forwarded
        let tenant = TenantName.standard.bytes
        let left = expiresAt.map { (max($0, now).milliseconds - now.milliseconds + 999) / 1_000 }
        let encoding = MessageRecordEncoding(
            MessageRecordFields(
                qos: qos, retain: retain, expirySeconds: left.map { UInt32(clamping: $0) },
                publishedAt: now,
                publisherHash: MessageRecord.publisherHash(tenant: tenant, clientID: clientID)),
            tenantSize: tenant.count, clientIDSize: clientID.count, topicSize: topic.count,
            propertiesSize: properties.count, payloadSize: payload.count)
        var head = ByteWriter(capacity: encoding.propertiesOffset)
        head.append(count: encoding.propertiesOffset) { start in
            tenant.withRawSpan { tenant in
                clientID.withRawSpan { id in
                    topic.withRawSpan {
                        encoding.writeHead(to: start, tenant: tenant, clientID: id, topic: $0)
                    }
                }
            }
        }
        asksToRetain = retain
        record = head.array + properties + payload
        self.topic = topic
        self.clientID = clientID
        hasPayload = !payload.isEmpty
    }
}
