import Base

/// Which subscribers of a scenario must get which streams, from their filters and the publishers'
/// topics. Immutable, and bounded by `LoadRun.trackersMax`.
struct StreamRoutes: Sendable {
    /// One level of the publishers' topics.
    private final class Level {
        /// Stands for a level that varies from message to message. No topic contains it.
        static let varying = Array("+".utf8)

        var children: [ArraySlice<UInt8>: Level] = [:]
        var streams: [UInt32] = []

        func insert(_ stream: UInt32, at topic: [UInt8]) {
            var level = self
            for text in StreamRoutes.levels(topic) {
                let name = text.contains(Self.varying[0]) ? Self.varying[...] : text
                let child = level.children[name] ?? Level()
                level.children[name] = child
                level = child
            }
            level.streams.append(stream)
        }

        func collect(
            _ filter: ArraySlice<ArraySlice<UInt8>>, isRoot: Bool = false, into found: inout Matches
        ) {
            guard let first = filter.first else {
                found.streams += streams
                return
            }
            let isRest = first.elementsEqual("#".utf8)
            guard isRest || first.elementsEqual("+".utf8) else {
                children[first]?.collect(filter.dropFirst(), into: &found)
                if children[Self.varying[...]] != nil { found.isPartial = true }
                return
            }
            if isRest { found.streams += streams }
            // A leading wildcard does not match a topic that begins with `$`.
            for (name, child) in children where !isRoot || name.first != UInt8(ascii: "$") {
                child.collect(isRest ? filter : filter.dropFirst(), into: &found)
            }
        }
    }

    /// What the filters of one client match.
    private struct Matches {
        /// The streams of which they match every message.
        var streams: [UInt32] = []
        /// Whether they may also match some messages of a stream whose topic varies.
        var isPartial = false
    }

    /// The publisher of a stream.
    struct Sender {
        /// The size of a binary payload.
        let payloadBytes: Int
        /// Whether each message is checked. Otherwise the messages are only counted.
        let isTracked: Bool
        /// Whether it uses QoS 1 or 2.
        let isAcknowledged: Bool
        /// Its index among the groups, if it is one of several kinds of message.
        let kind: Int?
    }

    /// A scenario keeps about four times as much for a pair of publisher and subscriber as other
    /// runs do.
    private static let pairsMax = LoadRun.trackersMax / 4

    /// By group and client of this shard, in ascending order. A shared group has one list.
    private(set) var streams: [[[UInt32]]] = []
    private(set) var isShared: [Bool] = []
    /// The groups that may also get an unknown share of other streams.
    private(set) var partialReceivers: Set<Int> = []
    /// By stream.
    private(set) var senders: [Sender] = []
    /// The hashes of the topics that have payloads without a stamp; nil if such a topic varies.
    private var unstampedTopics: Set<UInt64>? = []

    init(_ plan: LoadPlan) throws(ScenarioError) {
        var random = SeededRandom(seed: plan.seed)
        var roots: [String: Level] = [:]
        for (number, group) in plan.groups.enumerated() {
            let root = roots[group.tenant] ?? Level()
            roots[group.tenant] = root
            addPublishers(of: group, number, to: root, plan.target, &random)
        }
        var pairs = 0
        for (number, group) in plan.groups.enumerated() {
            let shares = group.subscriptions.first?.isShared == true
            // The order of arrivals on different threads is unknown.
            if shares, group.isOrdered, plan.loops > 1 {
                throw ScenarioError("the order of \(group.name) can be checked only with --loops 1")
            }
            var rows: [[UInt32]] = []
            for index in shares ? 0..<1 : plan.share(of: number) {
                var found = Matches()
                for subscription in group.subscriptions {
                    let filter = subscription.filter.text(
                        group.values(index, plan.target, &random), &random)
                    let hasPrefix = shares || filter.starts(with: "$stream/".utf8)
                    let levels = Self.levels(filter).dropFirst(hasPrefix ? 2 : 0)
                    roots[group.tenant]?.collect(levels, isRoot: true, into: &found)
                }
                let tracked = found.streams.filter { senders[Int($0)].isTracked }
                guard Set(tracked).count == tracked.count else {
                    throw ScenarioError(
                        "two filters of \(group.name) match the same topic; keep one")
                }
                if found.isPartial { partialReceivers.insert(number) }
                rows.append(Set(found.streams).sorted())
                pairs += found.streams.count
                guard pairs <= Self.pairsMax else {
                    throw ScenarioError(
                        "too many publisher-subscriber pairs to track; use fewer \(group.name)")
                }
            }
            streams.append(rows)
            isShared.append(shares)
        }
    }

    private mutating func addPublishers(
        of group: ClientGroup, _ number: Int, to root: Level, _ target: TargetOptions,
        _ random: inout SeededRandom
    ) {
        guard let publishing = group.publishing else { return }
        let sender = Sender(
            payloadBytes: publishing.payloadBytes, isTracked: publishing.isChecked,
            isAcknowledged: publishing.qos != .atMostOnce, kind: group.owner == nil ? nil : number)
        senders += repeatElement(sender, count: group.count)
        let isUnstamped = publishing.payload?.hasStamp == false
        if isUnstamped, !publishing.topic.isFixed { unstampedTopics = nil }
        let pattern = TextPattern(publishing.topic, replacingVaryingPartsWith: Level.varying)
        for index in 0..<group.count {
            let topic = pattern.text(group.values(index, target, &random), &random)
            root.insert(UInt32(publishing.firstStream + index), at: topic)
            if isUnstamped { unstampedTopics?.insert(BucketHash.hash(topic)) }
        }
    }

    /// Whether a message without a stamp may belong to a stream, unlike a will or a birth message.
    func mayBeUnstamped(_ topic: UnsafeRawBufferPointer) -> Bool {
        unstampedTopics?.contains(BucketHash.hash(topic)) ?? true
    }

    private static func levels(_ topic: [UInt8]) -> [ArraySlice<UInt8>] {
        topic.split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false)
    }
}

extension PublishPlan {
    var isChecked: Bool { topic.isFixed && payload?.hasStamp != false }
}

extension SubscribePlan {
    package var isShared: Bool {
        guard case .literal(let start)? = filter.parts.first else { return false }
        return start.starts(with: "$share/".utf8) || start.starts(with: "$oshare/".utf8)
    }
}
