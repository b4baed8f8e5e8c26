import Base

/// Which subscribers of a scenario must get which streams, from their filters and the publishers'
/// topics. Immutable, and bounded by `LoadRun.trackersMax`.
struct StreamRoutes: Sendable {
    /// One level of the publishers' topics.
    private final class Level {
        var children: [ArraySlice<UInt8>: Level] = [:]
        var streams: [UInt32] = []

        func collect(_ filter: ArraySlice<ArraySlice<UInt8>>, into found: inout [UInt32]) {
            guard let first = filter.first else { return found += streams }
            let isRest = first.elementsEqual("#".utf8)
            guard isRest || first.elementsEqual("+".utf8) else {
                children[first]?.collect(filter.dropFirst(), into: &found)
                return
            }
            if isRest { found += streams }
            for child in children.values {
                child.collect(isRest ? filter : filter.dropFirst(), into: &found)
            }
        }
    }

    /// By group and client, in ascending order. A shared group has one list for all its members.
    private(set) var streams: [[[UInt32]]] = []
    private(set) var isShared: [Bool] = []
    /// By stream: the size of a binary payload, and whether its topic is known.
    private(set) var senders: [(payloadBytes: Int, isTracked: Bool)] = []

    init(_ plan: LoadPlan) throws(ScenarioError) {
        var (roots, random) = ([String: Level](), SeededRandom(seed: plan.seed))
        for group in plan.groups {
            guard let publishing = group.publishing else { continue }
            senders += repeatElement(
                (payloadBytes: publishing.payloadBytes, isTracked: publishing.isChecked),
                count: group.count)
            let root = roots[group.tenant] ?? Level()
            roots[group.tenant] = root
            for index in 0..<group.count where publishing.isChecked {
                var level = root
                for name in Self.levels(
                    publishing.topic.text(group.values(index, plan.target, &random), &random))
                {
                    let child = level.children[name] ?? Level()
                    level.children[name] = child
                    level = child
                }
                level.streams.append(UInt32(publishing.firstStream + index))
            }
        }
        var pairs = 0
        for group in plan.groups {
            let shares = group.subscriptions.first?.isShared == true
            var rows: [[UInt32]] = []
            for index in 0..<(shares ? 1 : group.count) {
                var found: [UInt32] = []
                for subscription in group.subscriptions {
                    let filter = subscription.filter.text(
                        group.values(index, plan.target, &random), &random)
                    let hasPrefix = shares || filter.starts(with: "$stream/".utf8)
                    roots[group.tenant]?.collect(
                        Self.levels(filter).dropFirst(hasPrefix ? 2 : 0), into: &found)
                }
                guard Set(found).count == found.count else {
                    throw ScenarioError(
                        "two filters of \(group.name) match the same topic; keep one")
                }
                rows.append(found.sorted())
                pairs += found.count
                guard pairs <= LoadRun.trackersMax / 4 else {
                    throw ScenarioError(
                        "too many publisher-subscriber pairs to track; use fewer \(group.name)")
                }
            }
            streams.append(rows)
            isShared.append(shares)
        }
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
