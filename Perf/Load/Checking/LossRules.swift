/// What `LoadOutcome` must know about a run to count its losses. A generator has its plan, and the
/// merge of shards has a copy of these facts.
protocol LossRules {
    /// The number of groups of a scenario; 0 for other runs.
    var talliedGroups: Int { get }
    var isDisturbed: Bool { get }
    /// The connected groups that get an unknown share of some streams.
    var partialReceivers: [Int] { get }
    /// By group. Nil in a ledger of release 0.7.0.
    var labels: [GroupLabel]? { get }
    func publisher(of stream: Int) -> Int?
    func promises(_ stream: Int, to group: Int) -> Bool
    func mayRepeat(_ stream: Int, to group: Int) -> Bool
}

/// What a report needs to name a group and its publishers.
struct GroupLabel: Codable {
    let name: String
    /// Added to the number of a stream, it gives the `%i` of its publisher.
    let numberOffset: Int
}

extension LoadPlan: LossRules {
    var labels: [GroupLabel]? {
        groups.map {
            GroupLabel(
                name: $0.name, numberOffset: $0.firstNumber - ($0.publishing?.firstStream ?? 0))
        }
    }

    var talliedGroups: Int { routes == nil ? 0 : groups.count }

    /// The groups with filters.
    var subscribers: [Int] { groups.indices.filter { !groups[$0].subscriptions.isEmpty } }

    var partialReceivers: [Int] {
        (routes?.partialReceivers ?? []).filter { groups[$0].connectedPercent > 0 }.sorted()
    }
}

/// The rules of a scenario, as a shard's ledger stores them.
struct RecordedRules: LossRules, Codable {
    /// The streams of one group, and the groups to which each rule applies.
    private struct Source: Codable {
        let group: Int
        let streams: Range<Int>
        let isTracked: Bool
        let promised: Set<Int>
        let repeatable: Set<Int>
    }

    let talliedGroups: Int
    let isDisturbed: Bool
    let labels: [GroupLabel]?
    /// A shard knows those among its own clients.
    var partialReceivers: [Int]
    /// The groups with filters.
    let subscribers: [Int]
    private let sources: [Source]

    init(_ plan: LoadPlan) {
        talliedGroups = plan.talliedGroups
        isDisturbed = plan.isDisturbed
        labels = plan.labels
        partialReceivers = plan.partialReceivers
        let subscribers = plan.subscribers
        self.subscribers = subscribers
        sources = plan.groups.indices.compactMap { group in
            guard let publishing = plan.groups[group].publishing else { return nil }
            let first = publishing.firstStream
            return Source(
                group: group, streams: first..<first + publishing.streams,
                isTracked: publishing.isChecked,
                promised: Set(subscribers.filter { plan.promises(first, to: $0) }),
                repeatable: Set(subscribers.filter { plan.mayRepeat(first, to: $0) }))
        }
    }

    func publisher(of stream: Int) -> Int? { source(of: stream)?.group }

    /// Whether each message is checked. Otherwise the messages are only counted.
    func isTracked(_ stream: Int) -> Bool { source(of: stream)?.isTracked == true }

    func promises(_ stream: Int, to group: Int) -> Bool {
        source(of: stream)?.promised.contains(group) == true
    }

    func mayRepeat(_ stream: Int, to group: Int) -> Bool {
        source(of: stream)?.repeatable.contains(group) == true
    }

    private func source(of stream: Int) -> Source? { sources.first { $0.streams.contains(stream) } }
}
