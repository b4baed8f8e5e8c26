import Base
import MQTT

/// One direction of an MQTT bridge: its filters, and the prefixes that it replaces in topics.
package struct BridgedTopics: Sendable {
    /// Seen from this cluster. The raw value is the word in a mapping.
    enum Direction: String { case inbound = "in", outbound = "out" }

    /// A filter on the side where the messages come from. It begins with `removed`.
    package struct Mapping: Sendable {
        package let filter: [UInt8]
        /// The highest QoS. Nil if every message crosses with QoS 1.
        package let qos: QoS?
        fileprivate let removed: [UInt8]
        fileprivate let added: [UInt8]
    }

    static let fields = ["localPrefix", "remotePrefix"]

    /// Never empty. The first one that matches a topic applies.
    package let mappings: [Mapping]

    /// The `topics` of a definition, which follow from `mqtt.mappings` if it has those.
    static func filters(_ direction: Direction, of definition: DefinitionReader, example: String)
        throws(DefinitionError) -> [String]
    {
        guard let mqtt = try? definition.object("mqtt", nil), mqtt["mappings"] != nil else {
            return try definition.list("topics", example: example, TopicText.filter)
        }
        guard let mapped = try BridgedTopics(mappingsOf: mqtt, direction) else {
            throw mqtt.error(
                "mappings", "have none with the direction \(direction.rawValue)",
                "a sink must send, and a source must receive")
        }
        var seen: Set<String> = []
        let filters = mapped.mappings.map { String(lossy: $0.filter) }.filter {
            seen.insert($0).inserted
        }
        if definition["topics"] != nil,
            try Set(definition.list("topics", example: example, TopicText.filter)) != seen
        {
            throw definition.error(
                "topics", "differ from the filters of mqtt.mappings", "remove topics")
        }
        return filters
    }

    /// From the reader's `mappings`, or else from `topics` and its prefixes.
    init(_ topics: [String], _ direction: Direction, _ reader: DefinitionReader)
        throws(DefinitionError)
    {
        if let mapped = try BridgedTopics(mappingsOf: reader, direction) {
            self = mapped
            return
        }
        let (removed, added) = try Self.prefixes(direction, reader)
        if let other = topics.first(where: { !$0.utf8.starts(with: removed) }) {
            throw reader.error(
                Self.fields[direction == .outbound ? 0 : 1],
                "is not the start of the filter \(other.excerpt)",
                "begin every filter in topics with the prefix")
        }
        mappings = topics.map {
            Mapping(filter: Array($0.utf8), qos: nil, removed: removed, added: added)
        }
    }

    /// Nil if no mapping has this direction.
    init?(mappingsOf reader: DefinitionReader, _ direction: Direction) throws(DefinitionError) {
        var found: [Mapping] = []
        for item in try reader.objects("mappings", ["topic", "direction", "qos"] + Self.fields) {
            try reader.refuse(Self.fields + ["inbound", "topic"], with: "mappings")
            let way = try item.choice("direction", ["out", "in", "both"]) ?? "out"
            guard way == "both" || way == direction.rawValue else { continue }
            let (removed, added) = try Self.prefixes(direction, item)
            let filter = try item.required("topic", example: "devices/#") {
                pattern throws(DefinitionError) in
                try TopicText.filter(String(lossy: removed) + pattern)
            }
            let qos: QoS? = try item.number("qos", in: 0...1).map {
                $0 == 0 ? .atMostOnce : .atLeastOnce
            }
            found.append(
                Mapping(filter: Array(filter.utf8), qos: qos, removed: removed, added: added))
        }
        if found.isEmpty { return nil }
        mappings = found
    }

    private static func prefixes(_ direction: Direction, _ reader: DefinitionReader)
        throws(DefinitionError) -> (removed: [UInt8], added: [UInt8])
    {
        let local = try reader.value("localPrefix", TopicText.prefix) ?? []
        let remote = try reader.value("remotePrefix", TopicText.prefix) ?? []
        return direction == .outbound ? (local, remote) : (remote, local)
    }

    package func contains(_ topic: [UInt8]) -> Bool {
        mappings.contains { TopicText.matches($0.filter, topic) }
    }

    /// A message that was queued under an earlier definition may match none, and then takes the
    /// first. See `Mapping.canTranslate`.
    package func mapping(for topic: [UInt8]) -> Mapping {
        if mappings.count == 1 { return mappings[0] }
        return mappings.first { TopicText.matches($0.filter, topic) } ?? mappings[0]
    }

    /// Whether each topic of `old` still meets a mapping with the same filter, removed prefix and
    /// QoS. The added prefix may differ, because it belongs to the destination.
    func continues(_ old: BridgedTopics) -> Bool {
        func isSame(_ one: Mapping, _ two: Mapping) -> Bool {
            one.filter == two.filter && one.removed == two.removed && one.qos == two.qos
        }
        if mappings.elementsEqual(old.mappings, by: isSame) { return true }
        return translatesAlike(self)
            && old.mappings.allSatisfy { earlier in mappings.contains { isSame($0, earlier) } }
    }

    /// Whether all mappings of both differ only in their filters.
    func translatesAlike(_ other: BridgedTopics) -> Bool {
        let first = mappings[0]
        return (mappings + other.mappings).allSatisfy {
            $0.removed == first.removed && $0.added == first.added && $0.qos == first.qos
        }
    }

    /// Whether a message that took this direction can match the `other`.
    func feeds(_ other: BridgedTopics) -> Bool {
        mappings.contains { mapping in
            // A prefix without a final slash can join a wildcard. The wildcard then covers it.
            let levels = mapping.translate(mapping.filter).split(
                separator: UInt8(ascii: "/"), omittingEmptySubsequences: false)
            let widened = levels.map { "+#".utf8.contains($0.last ?? 0) ? $0.suffix(1) : $0 }
            let image = Array(widened.joined(separator: "/".utf8))
            return other.mappings.contains { TopicText.overlap(image, $0.filter) }
        }
    }
}

extension BridgedTopics.Mapping {
    /// Whether the topic has the prefix that the mapping removes.
    func canTranslate(_ topic: [UInt8]) -> Bool {
        topic.starts(with: removed) || topic.elementsEqual(removed.dropLast())
    }

    /// The topic on the other side. It may be empty or too long.
    package func translate(_ topic: [UInt8]) -> [UInt8] {
        if removed.isEmpty { return added.isEmpty ? topic : added + topic }
        if topic.starts(with: removed) { return added + topic.dropFirst(removed.count) }
        // `a/#` also matches `a`, which lacks the slash of the prefix `a/`.
        guard topic.elementsEqual(removed.dropLast()) else { return added + topic }
        return added.last?.scalar == "/" ? added.dropLast() : added
    }
}
