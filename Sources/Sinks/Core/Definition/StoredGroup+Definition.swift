import MQTT
import Policy

/// Reads the JSON form of a declared group, by the same rules as that of a sink.
extension StoredGroup {
    /// From the smallest `SessionQueueBytes` to a size that is no limit in practice.
    private static let queueSizes = (1 << 10)...(1 << 40)
    /// One failure cannot be told from a deployment.
    private static let deliveryCounts = 2...1_000
    private static let acknowledgementTimeouts = Duration.seconds(1)...Duration.seconds(86_400)

    package init(_ name: String, in tenant: TenantName, json: [UInt8]) throws(DefinitionError) {
        let reader = try DefinitionReader(
            name: name, json: json,
            fields: [
                "filter", "strategy", "keepWithoutMembers", "maxAge", "queueBytes", "maxDeliveries",
                "ackTimeout",
            ])
        self.init(
            name, in: tenant,
            filter: try reader.required("filter", example: "jobs/#", TopicText.filter))
        strategy = try reader.value("strategy", Self.strategy) ?? .balanced
        keepsWithoutMembers = try reader.flag("keepWithoutMembers") ?? true
        age = try reader.duration("maxAge", in: DefinitionReader.messageAges) ?? .zero
        queueBytes = try reader.size("queueBytes", in: Self.queueSizes) ?? 0
        deliveriesMax = try reader.number("maxDeliveries", in: Self.deliveryCounts) ?? 0
        acknowledgementTimeout =
            try reader.duration("ackTimeout", in: Self.acknowledgementTimeouts) ?? .zero
    }

    private static func strategy(_ text: String) throws(DefinitionError) -> GroupStrategy {
        guard let strategy = GroupStrategy(text) else {
            throw DefinitionError(
                "is not known",
                "write balanced, publisher, topic, single, or a level such as topic[1]")
        }
        return strategy
    }
}
