import Policy

/// The `kafka` of a sink.
package struct KafkaDestination: Sendable {
    package let cluster: KafkaCluster
    /// As it was written.
    package let topic: String
    /// Nil if the topic is fixed.
    private let topicTemplate: Template?
    private let key: Template?
    private let value: Template?
    package let compression: String
    package let maximumRecordSize: Int

    init(in sink: DefinitionReader) throws(DefinitionError) {
        let reader = try sink.object(
            "kafka",
            KafkaCluster.fields + ["topic", "key", "value", "compression", "maximumRecordSize"])
        cluster = try KafkaCluster(reader)
        (topic, topicTemplate) = try reader.required("topic", example: "telemetry") {
            text throws(DefinitionError) in
            let template = try Template(text)
            _ = try KafkaCluster.name(String(lossy: template.sample("x")))
            if sink.hasAllTenants { try template.requireDistinctTenants(in: .kafkaTopic) }
            return (text, template.isConstant ? nil : template)
        }
        key = try reader.value("key") { text throws(DefinitionError) in
            let template = try Template.payload(text)
            if sink.hasAllTenants { try template.requireDistinctTenants(in: .kafkaKey) }
            return template
        }
        value = try reader.value("value", Template.payload)
        compression =
            try reader.choice("compression", ["none", "gzip", "snappy", "lz4", "zstd"]) ?? "none"
        maximumRecordSize =
            try reader.size("maximumRecordSize", in: (1 << 10)...(256 << 20)) ?? 1 << 20
    }

    package var hasVaryingTopic: Bool { topicTemplate != nil }

    package func topic(for message: SinkMessage) throws(TemplateError) -> String {
        guard let topicTemplate else { return topic }
        var fields = MessageFields(message)
        let text = String(lossy: try topicTemplate.render(&fields))
        // Kafka's own topics begin with two underscores.
        guard let name = try? KafkaCluster.name(text), !name.hasPrefix("__") else {
            throw TemplateError("\(topic) does not give a valid name for a Kafka topic")
        }
        return name
    }

    package func record(
        for message: SinkMessage
    ) throws(TemplateError) -> (key: [UInt8]?, value: [UInt8]) {
        if key == nil, value == nil { return (Self.defaultKey(message), message.payload) }
        var fields = MessageFields(message)
        let bytes = try value?.render(&fields) ?? message.payload
        try fields.checkResult()
        return (key == nil ? Self.defaultKey(message) : try key?.renderNullable(&fields), bytes)
    }

    /// Compaction keeps one record for each key, so tenants must not share keys.
    private static func defaultKey(_ message: SinkMessage) -> [UInt8] {
        guard let tenant = message.id.tenant else { return message.topic }
        return tenant.bytes + [UInt8(ascii: "/")] + message.topic
    }
}

extension KafkaDestination: DestinationKind {
    static let field = "kafka"

    var addresses: [RemoteAddress] { cluster.addresses }
    var summary: String { "\(cluster.servers)/\(topic)" }
    var templates: [Template] { [topicTemplate, key, value].compactMap { $0 } }
    var addsTenant: Bool { key == nil }
    /// A batch takes a round trip for each of a broker's partitions, so it has to be large.
    /// Two batches fit into `InboxLimits.packetIDWindow`, beyond which no entry is read.
    var defaultBatch: SinkDefinition.Batch {
        .init(messages: 30_000, bytes: 8 << 20, delay: Self.batchDelay)
    }

    func preview(_ message: SinkMessage) throws(TemplateError) -> [JSONText.Member] {
        let record = try record(for: message)
        return [
            ("topic", try topic(for: message).quotedForJSON), JSONText.member("key", record.key),
            JSONText.member("value", record.value),
        ]
    }
}
