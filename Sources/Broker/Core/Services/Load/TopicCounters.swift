import Base
import MQTT
import NodeAPI
import Policy

/// The counters of one tenant's `TopicMetrics` on one worker.
///
/// The filters form a trie of levels, so the cost of a message hardly depends on their number.
/// Bounded by the size of the setting.
final class TopicCounters {
    private struct Node {
        /// The child for `+`, or 0.
        var any = 0
        /// The metrics whose filter ends here, and those whose filter continues with `#`.
        var ending: [Int] = []
        var open: [Int] = []
    }

    private let metrics: [TopicMetric]
    private let hash: TableHash
    private var nodes = [Node()]
    /// The children for literal levels, by a seeded hash of their parent and the level.
    private var children: [UInt64: Int] = [:]
    private var counts: [Traffic]

    /// Keeps the counts of the metrics that `earlier` has too.
    init(_ metrics: [TopicMetric], hash: TableHash, after earlier: TopicCounters?) {
        self.metrics = metrics
        self.hash = hash
        counts = metrics.map { metric in
            earlier.flatMap { old in old.metrics.firstIndex(of: metric).map { old.counts[$0] } }
                ?? Traffic()
        }
        for (number, metric) in metrics.enumerated() { add(metric.filter, as: number) }
    }

    var readings: [(name: String, traffic: Traffic)] { zip(metrics, counts).map { ($0.name, $1) } }

    func reset() { counts = counts.map { _ in Traffic() } }

    private func add(_ filter: [UInt8], as number: Int) {
        var node = 0
        for level in TopicCoverage.levels(of: filter) {
            if level.elementsEqual("#".utf8) { return nodes[node].open.append(number) }
            let isAny = level.elementsEqual("+".utf8)
            let key = level.withUnsafeBytes { hash.hash($0, salt: UInt64(node)) }
            var child = isAny ? nodes[node].any : children[key] ?? 0
            if child == 0 {
                child = nodes.count
                nodes.append(Node())
                if isAny { nodes[node].any = child } else { children[key] = child }
            }
            node = child
        }
        nodes[node].ending.append(number)
    }

    func count(_ traffic: Traffic, on topic: UnsafeRawBufferPointer) {
        // A wildcard does not match a first level that begins with $ [MQTT-4.7.2-1].
        let isSystem = topic.first == UInt8(ascii: "$")
        count(traffic, on: topic, from: 0, at: 0, takesWildcards: !isSystem)
    }

    /// `start` is the offset of the next level, and beyond the topic if there is none.
    private func count(
        _ traffic: Traffic, on topic: UnsafeRawBufferPointer, from start: Int, at node: Int,
        takesWildcards: Bool = true
    ) {
        if takesWildcards { for number in nodes[node].open { counts[number].add(traffic) } }
        guard start <= topic.count else {
            for number in nodes[node].ending { counts[number].add(traffic) }
            return
        }
        let end = topic[start...].firstIndex(of: UInt8(ascii: "/")) ?? topic.count
        let key = hash.hash(.init(rebasing: topic[start..<end]), salt: UInt64(node))
        if let child = children[key] { count(traffic, on: topic, from: end + 1, at: child) }
        if takesWildcards, nodes[node].any != 0 {
            count(traffic, on: topic, from: end + 1, at: nodes[node].any)
        }
    }
}
