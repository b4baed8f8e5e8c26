/// The `kafka` of a source.
package struct KafkaOrigin: Sendable {
    package let cluster: KafkaCluster
    /// The consumer group that stores the offsets. Nil for one that is named after the source.
    package let group: String?
    /// Where to start in a partition without a stored offset: `earliest` or `latest`.
    package let start: String

    init(in source: DefinitionReader) throws(DefinitionError) {
        let reader = try source.object("kafka", KafkaCluster.fields + ["group", "start"])
        cluster = try KafkaCluster(reader)
        group = try reader.value("group", KafkaCluster.name)
        start = try reader.choice("start", ["earliest", "latest"]) ?? "earliest"
    }
}
