/// The runs of a report, each with a label and a style that distinguish it.
///
/// A label contains only what differs: two runs of one scenario against two brokers are labelled
/// `apus` and `mosquitto`. Repetitions with identical settings share a label and a style.
struct ReportRuns: Sendable {
    struct Entry: Sendable {
        /// From 1, in the order given.
        var number: Int
        var record: RunRecord
        /// Equal for two runs exactly if they are repetitions.
        var key: String
        /// The key, truncated for display.
        var label: String
        var style: SeriesStyle
        /// The label, followed by the run's number if other runs share the label.
        var title: String
    }

    /// The entries that share a label.
    struct Group: Sendable {
        var label: String
        var style: SeriesStyle
        var entries: [Entry]
    }

    let entries: [Entry]

    init(_ records: [RunRecord]) {
        let keys = RunTrait.keys(of: records, leavingOut: [])
        let labels = zip(keys, records).map(Self.label)
        var styles: [String: Int] = [:]
        for key in keys where styles[key] == nil { styles[key] = styles.count }
        let counts = Dictionary(labels.map { ($0, 1) }, uniquingKeysWith: +)
        entries = records.indices.map { index in
            let label = labels[index]
            let isShared = counts[label, default: 1] > 1
            return Entry(
                number: index + 1, record: records[index], key: keys[index], label: label,
                style: SeriesStyle(index: styles[keys[index], default: 0]),
                title: isShared ? "\(label) (run \(index + 1))" : label)
        }
    }

    /// The entries grouped by label, ordered by the first run of each group.
    var groups: [Group] { Self.grouped(entries) }

    /// Whether several brokers ran the same scenario, and the runs differ in nothing else.
    var isComparison: Bool {
        let brokers = Set(entries.map(\.record.head.broker.name))
        return brokers.count > 1 && groups.count == brokers.count
            && groups(leavingOut: [.broker, .version, .loops, .poller]).count == 1
    }

    /// One run of each group: the one with the median p99 latency.
    var medianRuns: ReportRuns {
        func p99(_ entry: Entry) -> Double { entry.record.end?.latency?.value(at: 99) ?? .infinity }
        return ReportRuns(
            groups.map { $0.entries.sorted { p99($0) < p99($1) }[$0.entries.count / 2].record })
    }

    /// Groups the runs that differ only in the given traits, such as the offered rate.
    func groups(leavingOut traits: Set<RunTrait>) -> [Group] {
        let keys = RunTrait.keys(of: entries.map(\.record), leavingOut: traits)
        var renamed = entries
        for index in renamed.indices {
            renamed[index].key = keys[index]
            renamed[index].label = Self.label(keys[index], renamed[index].record)
        }
        var groups = Self.grouped(renamed)
        // Assign new colours, because a group's curve does not represent any single one of its
        // runs.
        for index in groups.indices { groups[index].style = SeriesStyle(index: index) }
        return groups
    }

    private static func grouped(_ entries: [Entry]) -> [Group] {
        var indexByKey: [String: Int] = [:]
        var groups: [Group] = []
        for entry in entries {
            if let position = indexByKey[entry.key] {
                groups[position].entries.append(entry)
            } else {
                indexByKey[entry.key] = groups.count
                groups.append(Group(label: entry.label, style: entry.style, entries: [entry]))
            }
        }
        return groups
    }

    /// Returns the key, or the broker's name if the runs do not differ.
    private static func label(_ key: String, _ record: RunRecord) -> String {
        let names = [key, record.head.broker.name, record.head.name, "run"]
        return NumberText.short(names.first { !$0.isEmpty } ?? "run", 80)
    }
}

/// The properties that can distinguish two runs, in the order in which a label lists them.
enum RunTrait: CaseIterable, Sendable {
    case broker, version, name, scenario, loops, poller, protocolVersion, transport, qos, payload
    case publishers, subscribers, generatorLoops, rate

    /// Returns a key for each run, built from the traits that differ among the runs. The keys are
    /// empty if no trait differs.
    static func keys(of runs: [RunRecord], leavingOut left: Set<RunTrait>) -> [String] {
        let telling = allCases.filter { !left.contains($0) && $0.differs(among: runs) }
        return runs.map { run in
            telling.compactMap { $0.text(run.head) }.joined(separator: " · ")
        }
    }

    private func differs(among runs: [RunRecord]) -> Bool {
        // Different brokers always have different versions, so compare versions only within one
        // broker.
        let parts =
            self == .version
            ? Dictionary(grouping: runs) { $0.head.broker.name }.map(\.value) : [runs]
        return parts.contains { Set($0.map { text($0.head) ?? "" }).count > 1 }
    }

    func text(_ head: RunHead) -> String? {
        switch self {
        case .broker: Self.word(head.broker.name)
        case .version: head.broker.version.flatMap(Self.word)
        case .name: Self.word(head.name)
        case .scenario: Self.word(head.scenario)
        case .loops: head.broker.loops.map { $0 == 1 ? "1 loop" : "\($0) loops" }
        case .poller: head.broker.poller.flatMap(Self.word)
        case .protocolVersion: Self.word(head.protocolVersion)
        case .transport: Self.word(head.transport)
        case .qos: head.isFromFile ? nil : "QoS \(head.qos)"
        case .payload: head.isFromFile ? nil : "\(NumberText.count(head.payloadBytes)) B"
        case .publishers: head.publishers.map { "\(NumberText.count($0)) publishers" }
        case .subscribers: head.subscribers.map { "\(NumberText.count($0)) subscribers" }
        case .generatorLoops: head.generatorLoops.map { "\($0) generator loops" }
        case .rate:
            head.offeredPerSecond.map { NumberText.rate($0) }
                ?? (head.isFromFile ? nil : "no limit")
        }
    }

    private static func word(_ text: String) -> String? {
        text.isEmpty ? nil : text
    }
}
