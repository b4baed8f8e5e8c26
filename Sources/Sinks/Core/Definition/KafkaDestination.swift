/// The `kafka` of a sink.
package struct KafkaDestination: Sendable {
    package let cluster: KafkaCluster
    /// Not a template: a publisher could otherwise block the sink by naming a missing topic.
    package let topic: String
    private let key: Template?
    private let value: Template?
    package let compression: String
    package let maximumRecordSize: Int

    init(in sink: DefinitionReader) throws(DefinitionError) {
        let reader = try sink.object(
            "kafka",
            KafkaCluster.fields + ["topic", "key", "value", "compression", "maximumRecordSize"])
        cluster = try KafkaCluster(reader)
        topic = try reader.required("topic", example: "telemetry", KafkaCluster.name)
        key = try reader.value("key", Template.payload)
        value = try reader.value("value", Template.payload)
        compression =
            try reader.choice("compression", ["none", "gzip", "snappy", "lz4", "zstd"]) ?? "none"
        maximumRecordSize =
            try reader.size("maximumRecordSize", in: (1 << 10)...(256 << 20)) ?? 1 << 20
    }

    package func record(
        for message: SinkMessage
    ) throws(TemplateError) -> (key: [UInt8]?, value: [UInt8]) {
        if key == nil, value == nil { return (message.topic, message.payload) }
        var fields = MessageFields(message)
        return (
            key == nil ? message.topic : try key?.renderNullable(&fields),
            try value?.render(&fields) ?? message.payload
        )
    }
}

extension KafkaDestination: DestinationKind {
    static let field = "kafka"
    var summary: String { "\(cluster.servers)/\(topic)" }
    /// librdkafka divides a batch into requests itself, so a large one only saves waiting for the
    /// last of them.
    var defaultBatch: SinkDefinition.Batch {
        .init(messages: 10_000, bytes: 2 << 20, delay: Self.batchDelay)
    }

    func preview(_ message: SinkMessage) throws(TemplateError) -> [JSONText.Member] {
        let record = try record(for: message)
        return [
            ("topic", topic.quotedForJSON), JSONText.member("key", record.key),
            JSONText.member("value", record.value),
        ]
    }
}
