import Base
import Policy

/// A validated sink. It names secret files, and holds none of their contents.
package struct SinkDefinition: Sendable {
    /// What a full queue does with another message.
    package enum WhenFull: String, Sendable {
        case refuse, dropOldest
    }

    /// The bound of a stored queue.
    package struct QueueLimit: Equatable, Sendable {
        /// Nil if only the cluster's limit applies.
        package let queueBytes: Int?
        package let whenFull: WhenFull

        static let fields = ["queueBytes", "whenFull"]

        init(_ reader: DefinitionReader) throws(DefinitionError) {
            queueBytes = try reader.size("queueBytes", in: (1 << 10)...(1 << 44))
            let choice = try reader.choice("whenFull", ["refuse", "dropOldest"])
            whenFull = choice.flatMap(WhenFull.init) ?? .refuse
        }
    }

    /// A batch is sent when it reaches one of these limits.
    package struct Batch: Equatable, Sendable {
        package var messages = 1_000
        package var bytes = 512 << 10
        package let delay: Duration
    }

    /// The stream from which a sink takes its messages.
    package struct StreamSource: Sendable {
        package let stream: String
        package let start: String
        /// False if the definition has no `topics`, and so takes all messages.
        package let isFiltered: Bool

        fileprivate init(continuing stream: String, isFiltered: Bool) {
            self.stream = stream
            start = "latest"
            self.isFiltered = isFiltered
        }

        init?(_ definition: DefinitionReader) throws(DefinitionError) {
            guard definition["from"] != nil else { return nil }
            try definition.refuse(["retained", "outageMaxAge"], with: "from")
            let reader = try definition.object("from", ["stream", "start"])
            stream = try reader.required("stream", example: "telemetry", DefinitionReader.name).text
            start = try reader.text("start") ?? "earliest"
            isFiltered =
                definition["topics"] != nil
                || (try? definition.object("mqtt", nil))?["mappings"] != nil
        }
    }

    package static let partitionsMax = 64
    /// High enough to be no limit in practice.
    private static let blockAfterMax = 1_000_000_000

    package let name: String
    /// Nil in a sink for all tenants.
    package let tenant: TenantName?
    package private(set) var topics: [String]
    package private(set) var source: StreamSource?
    package let partitions: Int
    package let queueBytes: Int?
    package let whenFull: WhenFull
    package let deadLetters: QueueLimit
    /// The refusals in a row that become dead letters before the sink blocks. 0 means all.
    package let blockAfter: Int
    package let batch: Batch
    /// While the sink cannot deliver, it drops older messages, unless they are retained.
    package let outageMaxAge: Duration?
    /// Whether `outageMaxAge` applies only to the messages for which `hasQoS0` is true.
    package let outageQoS0Only: Bool
    /// The field `retained`: whether a new filter also queues its retained messages.
    private let retained: Bool?
    package let condition: Condition?
    /// The field `where` as it was written.
    package let conditionText: String?
    /// One for each entry of `EarlierSelections`.
    private var earlierConditions: [Condition?] = []
    package private(set) var destination: SinkDestination
    /// The definition as it was written, without white space.
    package let json: [UInt8]

    package init(name: String, json: [UInt8]) throws(DefinitionError) {
        let fields = [
            "tenant", "topics", "where", "partitions", "deadLetters", "batch", "retained", "from",
            "outageMaxAge", "outageQoS0Only",
        ]
        let reader = try DefinitionReader(
            name: name, json: json, fields: fields + QueueLimit.fields + SinkDestination.kinds)
        self.name = name
        self.json = reader.json
        tenant = try Self.tenant(of: reader)
        source = try StreamSource(reader)
        topics =
            try source?.isFiltered == false
            ? ["#"] : BridgedTopics.filters(.outbound, of: reader, example: "devices/#")
        partitions = try reader.number("partitions", in: 1...Self.partitionsMax) ?? 1
        let queue = try QueueLimit(reader)
        (queueBytes, whenFull) = (queue.queueBytes, queue.whenFull)
        let letters = try reader.object("deadLetters", QueueLimit.fields + ["blockAfter"])
        deadLetters = try QueueLimit(letters)
        blockAfter =
            try letters.number("blockAfter", in: 0...Self.blockAfterMax) ?? Blame.blockAfterDefault
        retained = try reader.flag("retained")
        outageMaxAge = try reader.duration("outageMaxAge", in: DefinitionReader.messageAges)
        outageQoS0Only = try reader.flag("outageQoS0Only") ?? false
        guard outageMaxAge != nil || !outageQoS0Only else {
            throw reader.error("outageQoS0Only", "needs outageMaxAge", "add that, such as 10s")
        }
        condition = try reader.value("where", Condition.init)
        conditionText = try reader.text("where")
        destination = try SinkDestination(reader, topics: topics)
        let limits = try reader.object("batch", ["messages", "bytes", "delay"])
        let standard = destination.defaultBatch
        batch = Batch(
            messages: try limits.number("messages", in: 1...10_000) ?? standard.messages,
            bytes: try limits.size("bytes", in: 1...(16 << 20)) ?? standard.bytes,
            delay: try limits.duration("delay", in: .zero ... .seconds(60)) ?? standard.delay)
        guard partitions == 1 || !isTwoWay else {
            throw reader.error(
                "partitions", "must be 1, because a two-way bridge has one connection", "remove it")
        }
    }

    package var replaysRetained: Bool { retained == true }

    /// Whether a node adds `retained` when it stores this definition. The parser has no such
    /// default, because it would change the stored definitions that lack the field.
    package var leavesRetainedOpen: Bool {
        bridge != nil && retained == nil && source == nil && tenant != nil
    }

    /// The definition to store. A new bridge gets `retained: true`, and a replaced one keeps the
    /// value of `old`.
    package func completed(replacing old: SinkDefinition?) throws(DefinitionError) -> SinkDefinition
    {
        guard leavesRetainedOpen, let value = old == nil ? true : old?.retained else { return self }
        let others = FieldValue(.object, json).children.filter { $0.name != "retained" }
        var members: [JSONText.Member] = others.map { ($0.name, $0.value.compact) }
        // An export sorts the members. If they are sorted already, its import changes nothing.
        let place = members.firstIndex { $0.name > "retained" } ?? members.count
        members.insert(("retained", "\(value)"), at: place)
        return try SinkDefinition(name: name, json: Array(JSONText.object(members).utf8))
    }

    /// Infers the syntax of an HTTP body as 0.6.0 did.
    package mutating func followRelease6() {
        guard case .http(var http) = destination else { return }
        http.followRelease6()
        destination = .http(http)
    }

    /// Replaces the source and the topics if their change waits for this handover.
    package mutating func keepSource(of handover: SinkHandover) {
        guard let filters = handover.interimFilters else { return }
        topics = filters.map { String(decoding: $0, as: UTF8.self) }
        source =
            handover.leavesStream
            ? nil : StreamSource(continuing: handover.streamName, isFiltered: !filters.isEmpty)
        if source?.isFiltered == false { topics = ["#"] }
    }

    /// Lets the messages that were queued under earlier definitions follow those. A definition that
    /// cannot be read selects all its messages.
    package mutating func keep(_ selections: EarlierSelections) {
        let earlier = selections.entries.map {
            try? SinkDefinition(name: name, json: $0.definition)
        }
        earlierConditions = earlier.map { $0?.condition }
        guard var bridge else { return }
        bridge.keepRoutes(of: earlier.map { $0?.bridge })
        destination = .mqtt(bridge)
    }

    /// The condition for each `SinkMessage.selection`. Empty without `where`: the sink then sends
    /// its whole backlog.
    package var conditions: [Condition?] { condition == nil ? [] : [condition] + earlierConditions }

    var bridge: MQTTDestination? { if case .mqtt(let bridge) = destination { bridge } else { nil } }

    /// Whether a message was published with QoS 0, or all its mappings have QoS 0.
    package func hasQoS0(_ message: SinkMessage) -> Bool {
        if message.qos == .atMostOnce { return true }
        guard case .mqtt(let bridge) = destination else { return false }
        func isMapped(withQoS0: Bool) -> Bool {
            bridge.mappings(for: message).contains {
                ($0.qos == .atMostOnce) == withQoS0 && TopicText.matches($0.filter, message.topic)
            }
        }
        return isMapped(withQoS0: true) && !isMapped(withQoS0: false)
    }

    /// Whether the sink's connector is a source too.
    package var isTwoWay: Bool {
        if case .mqtt(let bridge) = destination { bridge.inbound != nil } else { false }
    }

    /// Whether the destination stores the last sequence number, and ignores earlier messages.
    package var hasProgressMark: Bool {
        if case .postgres(let database) = destination {
            database.progressTable != nil
        } else {
            false
        }
    }

    /// An error if another bridge would return this one's messages to it, without `apus-via`.
    package func loop(through other: SinkDefinition) -> DefinitionError? {
        guard case .mqtt(let own) = destination, case .mqtt(let back) = other.destination,
            other.tenant.map(serves) == true, own.remote.address == back.remote.address,
            !own.remote.mayUseVersion5 || !back.remote.mayUseVersion5, let inbound = back.inbound,
            own.outbound.feeds(inbound), inbound.feeds(own.outbound)
        else { return nil }
        return DefinitionError(
            field: "topics",
            problem: "of the sinks \(name) and \(other.name) overlap, and would loop in MQTT 3.1.1",
            remedy: "use version 5, or separate the topics with prefixes")
    }

    /// Why this sink and a source cannot both exist, or nil if they can.
    package func conflict(with source: SourceDefinition) -> DefinitionError? {
        guard case .mqtt(let bridge) = destination, case .mqtt(let remote, _) = source.origin,
            bridge.remote.address == remote.address
        else { return nil }
        let pair = "of sink \(name) and source \(source.name)"
        let remedy = "for a two-way bridge, use mqtt.inbound in the sink instead of a source"
        if let id = remote.clientID, id == bridge.remote.clientID, partitions == 1 {
            return DefinitionError(
                field: "mqtt.clientID", problem: "\(pair) is the same", remedy: remedy)
        }
        guard source.returnsMessages(of: self),
            !remote.mayUseVersion5 || !bridge.remote.mayUseVersion5
        else { return nil }
        return DefinitionError(
            field: "topics", problem: "\(pair) overlap, and MQTT 3.1.1 would return each message",
            remedy: remedy)
    }
}
