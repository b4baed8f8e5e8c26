import Base
import MQTT
import Policy

/// A message in an admin request or response.
///
/// ```
///  topic s16 | qos u8 | flags u8 (1 retain, 2 expires) | expiry seconds u32 | published u64 (ms)
///  | publisher s16 | properties s32 | payload s32
/// ```
package struct AdminMessage: Equatable, Sendable, WireRecord {
    /// The `publisher` of the messages of the HTTP API.
    package static let apiPublisher = Array("$api".utf8)

    package var topic: [UInt8]
    package var qos = QoS.atMostOnce
    package var retain = false
    package var expirySeconds: UInt32?
    /// Milliseconds since 1970; 0 in a request.
    package var publishedAt: UInt64 = 0
    /// The publisher's client ID, as stored in the message's record.
    package var publisher: [UInt8] = []
    package var properties = AdminProperties()
    package var payload: [UInt8] = []

    package init(topic: [UInt8]) { self.topic = topic }

    /// Decodes a record from the retain store. Returns nil if the bytes are not a valid record.
    package init?(record: RawSpan) {
        guard let view = try? MessageRecordView.decode(record),
            let properties = AdminProperties(encoded: record.array(view.properties))
        else { return nil }
        topic = record.array(view.topic)
        qos = view.fields.qos
        retain = view.fields.retain
        expirySeconds = view.fields.expirySeconds
        publishedAt = view.fields.wallTime.milliseconds
        publisher = record.array(view.clientID)
        self.properties = properties
        payload = record.array(view.payload)
    }

    package static var blank: Self { Self(topic: []) }

    package mutating func code(_ wire: inout Wire) {
        wire.bytes16(&topic)
        wire.field(&qos)
        let flags = wire.flags()
        wire.flag(&retain, flags[1])
        wire.field(&expirySeconds, flags[2], filler: 0)
        wire.field(&publishedAt)
        wire.bytes16(&publisher)
        var block = properties.encoded
        wire.bytes32(&block)
        if wire.isReading {
            properties = wire.require(AdminProperties(encoded: block), or: properties)
        }
        wire.bytes32(&payload)
    }
}

/// The forwarded MQTT 5 properties of a message, decoded. Their encoding is exactly the one used in
/// a message record.
package struct AdminProperties: Equatable, Sendable {
    /// A name and a value, both UTF-8.
    package struct Pair: Equatable, Sendable {
        package var name: [UInt8]
        package var value: [UInt8]
        package init(name: [UInt8], value: [UInt8]) {
            self.name = name
            self.value = value
        }
    }

    /// The Payload Format Indicator: 1 means that the payload is UTF-8.
    package var payloadFormat: UInt8?
    package var contentType: [UInt8]?
    package var responseTopic: [UInt8]?
    package var correlationData: [UInt8]?
    package var userProperties: [Pair] = []

    package init() {}

    package var encoded: [UInt8] {
        guard self != AdminProperties() else { return [] }
        return Wire.encode { wire in
            if let payloadFormat { wire.put(PropertyID.payloadFormatIndicator, payloadFormat) }
            if let contentType { wire.put(PropertyID.contentType, Bytes16(contentType)) }
            if let responseTopic { wire.put(PropertyID.responseTopic, Bytes16(responseTopic)) }
            if let correlationData {
                wire.put(PropertyID.correlationData, Bytes16(correlationData))
            }
            for pair in userProperties {
                wire.put(PropertyID.userProperty, Bytes16(pair.name), Bytes16(pair.value))
            }
        }
    }

    /// Returns nil if the bytes are not a valid block of forwarded properties.
    package init?(encoded: [UInt8]) {
        self.init()
        let isWhole = Wire.decode(encoded) { wire in
            while wire.continues() { readProperty(&wire) }
            return true
        }
        if isWhole == nil { return nil }
    }

    private mutating func readProperty(_ wire: inout Wire) {
        let id: PropertyID = wire.read()
        if id == .payloadFormatIndicator {
            payloadFormat = UInt8.read(from: &wire)
        } else if id == .contentType {
            contentType = wire.bytes16()
        } else if id == .responseTopic {
            responseTopic = wire.bytes16()
        } else if id == .correlationData {
            correlationData = wire.bytes16()
        } else {
            wire.require(id == .userProperty)
            userProperties.append(Pair(name: wire.bytes16(), value: wire.bytes16()))
        }
    }
}

extension AdminMessage {
    /// Validates a message for publishing against the MQTT specification and the tenant's settings.
    /// Returns the error, or nil if the message is valid.
    package func fault(_ settings: borrowing TenantSettings, isSystem: Bool) -> AdminFailure? {
        if !isTopic(topic, settings.topicLimits) { return .topicInvalid }
        if ReservedTopics.contains(topic), !isSystem { return .topicInvalid }
        if Int(qos.rawValue) > settings.maximumQoS, !isSystem { return .qosNotSupported }
        if retain, !settings.retainEnabled { return .retainNotSupported }
        if payload.count > settings.packetBytesMax { return .tooLarge }
        return properties.fault(settings, payload)
    }

    private func isTopic(_ name: [UInt8], _ limits: TopicLimits) -> Bool {
        name.withRawSpan { (try? TopicName.check($0, ByteRange(whole: $0), limits)) != nil }
    }
}

extension AdminProperties {
    func fault(_ settings: borrowing TenantSettings, _ payload: [UInt8]) -> AdminFailure? {
        guard self != AdminProperties() else { return nil }
        if let payloadFormat {
            guard payloadFormat <= 1 else { return .propertyInvalid }
            if payloadFormat == 1, settings.payloadFormatValidationEnabled,
                !Self.passes(payload, .payload)
            {
                return .payloadFormatInvalid
            }
        }
        if let responseTopic, responseTopic.isEmpty || !Self.passes(responseTopic, .topicName) {
            return .propertyInvalid
        }
        let texts = userProperties.flatMap { [$0.name, $0.value] } + [contentType ?? []]
        guard texts.allSatisfy({ $0.count <= 0xFFFF && Self.passes($0, .text) }),
            userProperties.count <= NodeRequestLimits.userPropertiesMax,
            (correlationData?.count ?? 0) <= 0xFFFF, (responseTopic?.count ?? 0) <= 0xFFFF
        else { return .propertyInvalid }
        return nil
    }

    private static func passes(_ text: [UInt8], _ options: TextScan.Options) -> Bool {
        text.withRawSpan { TextScan.check($0, ByteRange(whole: $0), options) == .valid }
    }
}

extension AdminMessage {
    /// A hash of the topic, the payload and all options, which is the same on every node.
    package var fingerprint: UInt64 { BucketHash.hash(encoded) }
}
