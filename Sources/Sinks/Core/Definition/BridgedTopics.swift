/// One direction of an MQTT bridge: its filters, and the prefix that it replaces in each topic.
package struct BridgedTopics: Sendable {
    /// Seen from this cluster.
    enum Direction {
        case inbound, outbound
    }

    static let fields = ["localPrefix", "remotePrefix"]

    /// On the side where the messages come from. Each begins with `removed`.
    package let filters: [[UInt8]]
    private let removed: [UInt8]
    private let added: [UInt8]

    init(_ topics: [String], _ direction: Direction, _ reader: DefinitionReader)
        throws(DefinitionError)
    {
        let names = direction == .outbound ? Self.fields : Self.fields.reversed()
        let removed = try reader.value(names[0], TopicText.prefix) ?? []
        if let other = topics.first(where: { !$0.utf8.starts(with: removed) }) {
            throw reader.error(
                names[0], "is not the start of the filter \(other.excerpt)",
                "begin every filter in topics with the prefix")
        }
        self.removed = removed
        added = try reader.value(names[1], TopicText.prefix) ?? []
        filters = topics.map { Array($0.utf8) }
    }

    package func contains(_ topic: [UInt8]) -> Bool {
        filters.contains { TopicText.matches($0, topic) }
    }

    /// The topic on the other side. It may be empty or too long.
    package func translate(_ topic: [UInt8]) -> [UInt8] {
        if removed.isEmpty { return added.isEmpty ? topic : added + topic }
        if topic.starts(with: removed) { return added + topic.dropFirst(removed.count) }
        // `a/#` also matches `a`, which lacks the slash of the prefix `a/`.
        guard topic.elementsEqual(removed.dropLast()) else { return added + topic }
        return added.last?.scalar == "/" ? added.dropLast() : added
    }

    /// Whether a message that took this direction can match the `other`.
    func feeds(_ other: BridgedTopics) -> Bool {
        filters.contains { filter in
            // A prefix without a final slash can join a wildcard. The wildcard then covers it.
            let levels = translate(filter).split(
                separator: UInt8(ascii: "/"), omittingEmptySubsequences: false)
            let widened = levels.map { "+#".utf8.contains($0.last ?? 0) ? $0.suffix(1) : $0 }
            let image = Array(widened.joined(separator: "/".utf8))
            return other.filters.contains { TopicText.overlap(image, $0) }
        }
    }
}
