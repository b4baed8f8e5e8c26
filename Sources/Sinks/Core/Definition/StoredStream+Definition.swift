import Policy

/// Reads the JSON form of a stream, by the same rules as that of a sink.
extension StoredStream {
    /// `partitions` are those of the existing stream. They apply if the definition has none.
    package init(
        _ name: String, in tenant: TenantName, number: UInt64, json: [UInt8],
        partitions existing: Int? = nil
    )
        throws(DefinitionError)
    {
        let reader = try DefinitionReader(
            name: name, json: json, fields: ["topics", "key", "partitions", "keep"])
        self.init(
            name, in: tenant, number: number,
            topics: try reader.list("topics", example: "devices/#", TopicText.filter))
        keyLevel = try reader.value("key", Self.keyLevel) ?? nil
        let chosen = try reader.number("partitions", in: 1...Self.partitionsMax) ?? existing
        let keep = try reader.object("keep", ["age", "bytes"])
        age = try keep.duration("age", in: DefinitionReader.messageAges) ?? age
        let least = Self.partitionBytes.lowerBound
        let most = Self.partitionBytes.upperBound
        bytes =
            try keep.size("bytes", in: least * (chosen ?? 1)...most * Self.partitionsMax) ?? bytes
        let needed = (bytes - 1) / most + 1
        partitions = chosen ?? needed
        guard bytes <= most * partitions else {
            throw keep.error(
                "bytes", "exceeds \(Units.text(bytes: most)) for each partition",
                "lower it, or create the stream with \(needed) partitions")
        }
    }

    private static func keyLevel(_ text: String) throws(DefinitionError) -> Int? {
        let level = (0...keyLevelMax).first { text == "topic[\($0)]" }
        guard level != nil || text == "topic" else {
            throw DefinitionError(
                "is not valid", "write topic, or one of its levels, such as topic[1] for the second"
            )
        }
        return level
    }
}
