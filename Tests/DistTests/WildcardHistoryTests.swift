import Base
import Dist
import MQTT
import Testing

@Suite("The history of wildcard filters")
struct WildcardHistoryTests {
    private func name(_ words: [String], levels: Int, _ random: inout SeededRandom) -> [String] {
        (0..<levels).map { _ in words[random.below(words.count)] }
    }

    @Test(
        "no matching change is missed, and no other is reported while there is room",
        arguments: [2, 1_000], [3, 7])
    func model(filtersMax: Int, depth: Int) {
        var random = SeededRandom(seed: 1)
        var history = WildcardHistory(hasher: TableHash(seed: 1), filtersMax: filtersMax)
        var changes: [(tenant: UInt32, filter: [UInt8])] = []
        for number in 1...3_000 as ClosedRange<UInt64> {
            var levels = name(["a", "b", "", "+"], levels: random.below(depth + 1), &random)
            if levels.isEmpty || random.chance(percent: 30) { levels.append("#") }
            let (owner, filter) = (
                UInt32(random.below(2)), Array(levels.joined(separator: "/").utf8)
            )
            changes.append((owner, filter))
            filter.withUnsafeBytes { history.record($0, tenant: owner, number: number) }
            let missed = changes.suffix(random.below(depth * depth * depth / 2))
            let topic = ["a"] + name(["a", "b", ""], levels: random.below(depth), &random)
            Array(topic.joined(separator: "/").utf8).withUnsafeBytes { topic in
                let matches = missed.contains { tenant, filter in
                    tenant == 0
                        && filter.withUnsafeBytes { TopicMatch.matches(filter: $0, topic: topic) }
                }
                let found = history.mayAffect(
                    topic, tenant: 0, since: number - UInt64(missed.count))
                #expect(
                    found == matches || found && (filtersMax == 2 || depth > 3), "change \(number)")
            }
        }
    }
}
