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
        /// False if a message of QoS 0 may overtake that of the client's previous connection.
        let isOrdered: Bool
        /// Its index among the groups, if it is one of several kinds of message.
        let kind: Int?
    }

    /// A scenario keeps about four times as much for a pair of publisher and subscriber as other
    /// runs do.
    private static let pairsMax = LoadRun.trackersMax / 4

    /// By group and client of this shard, in ascending order. A shared group has one list for each
    /// of its tenants.
    private(set) var streams: [[[UInt32]]] = []
    /// By shared group with several tenants, and by member.
    private var memberRows: [Int: [Int]] = [:]
    private(set) var isShared: [Bool] = []
    /// The groups that may also get an unknown share of other streams.
    private(set) var partialReceivers: Set<Int> = []
    /// By stream.
    private(set) var senders: [Sender] = []
    /// The hashes of the topics that have payloads without a stamp; nil if such a topic varies.
    private var unstampedTopics: Set<UInt64>? = []

    init(_ plan: LoadPlan) throws(ScenarioError) {
        var random = SeededRandom(seed: plan.seed)
        var roots: [[UInt8]: Level] = [:]
        for (number, group) in plan.groups.enumerated() {
            addPublishers(of: group, number, to: &roots, plan.target, &random)
        }
        var pairs = 0
        for (number, group) in plan.groups.enumerated() {
            let shares = group.subscriptions.first?.isShared == true
            // The order of arrivals on different threads is unknown.
            if shares, group.isOrdered, plan.loops > 1 {
                throw ScenarioError("the order of \(group.name) can be checked only with --loops 1")
            }
            let indices =
                shares ? try addMembers(of: number, plan, &random) : Array(plan.share(of: number))
            var rows: [[UInt32]] = []
            for index in indices {
                let found = Self.match(
                    group, group.values(index, plan.target, &random), in: roots, &random)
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

    /// The row in `streams` of a member of a shared group.
    func row(ofMember index: Int, in group: Int) -> Int { memberRows[group]?[index] ?? 0 }

    /// The members of each tenant share that tenant's messages. Returns the first member of each.
    private mutating func addMembers(
        of number: Int, _ plan: LoadPlan, _ random: inout SeededRandom
    ) throws(ScenarioError) -> [Int] {
        let group = plan.groups[number]
        var rowOfTenant: [[UInt8]: Int] = [:]
        var firsts: [Int] = []
        var rows: [Int] = []
        for index in 0..<group.count {
            let tenant = group.tenant.text(group.values(index, plan.target, &random), &random)
            let row = rowOfTenant[tenant] ?? firsts.count
            if rowOfTenant.updateValue(row, forKey: tenant) == nil { firsts.append(index) }
            rows.append(row)
        }
        guard firsts.count > 1 else { return firsts }
        guard plan.clock == nil else {
            throw ScenarioError(
                "with --shard, the shared group \(group.name) needs one tenant; divide the group")
        }
        memberRows[number] = rows
        return firsts
    }

    /// What the filters of one client match in its tenant.
    private static func match(
        _ group: ClientGroup, _ values: PatternValues, in roots: [[UInt8]: Level],
        _ random: inout SeededRandom
    ) -> Matches {
        var found = Matches()
        guard !group.subscriptions.isEmpty, let root = roots[group.tenant.text(values, &random)]
        else { return found }
        for subscription in group.subscriptions {
            let filter = subscription.filter.text(values, &random)
            let hasPrefix = subscription.isShared || filter.starts(with: "$stream/".utf8)
            root.collect(levels(filter).dropFirst(hasPrefix ? 2 : 0), isRoot: true, into: &found)
        }
        return found
    }

    private mutating func addPublishers(
        of group: ClientGroup, _ number: Int, to roots: inout [[UInt8]: Level],
        _ target: TargetOptions, _ random: inout SeededRandom
    ) {
        guard let publishing = group.publishing else { return }
        let isAcknowledged = publishing.qos != .atMostOnce
        let sender = Sender(
            payloadBytes: publishing.payloadBytes, isTracked: publishing.isChecked,
            isAcknowledged: isAcknowledged, isOrdered: isAcknowledged || !group.connectsPerMessage,
            kind: group.owner == nil ? nil : number)
        senders += repeatElement(sender, count: group.count)
        let isUnstamped = publishing.payload?.hasStamp == false
        if isUnstamped, !publishing.topic.isFixed { unstampedTopics = nil }
        let pattern = TextPattern(publishing.topic, replacingVaryingPartsWith: Level.varying)
        for index in 0..<group.count {
            let values = group.values(index, target, &random)
            let tenant = group.tenant.text(values, &random)
            let topic = pattern.text(values, &random)
            let root = roots[tenant] ?? Level()
            roots[tenant] = root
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
