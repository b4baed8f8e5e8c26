import Base
import Testing

@Suite("Sorting")
struct SortedTests {
    private struct Refusal: Error {}

    @Test(
        "`sorted` agrees with the standard library's `sort`, also for equal elements",
        arguments: [0, 1, 2, 3, 63, 64, 65, 80, 81, 128, 1_000])
    func agreement(count: Int) {
        var random = SeededRandom(seed: UInt64(count))
        let items = (0..<count).map { (key: random.below(count / 3 + 1), name: "item \($0)") }
        var expected = items
        expected.sort { $0.key < $1.key }
        let names = items.sorted { $0.key < $1.key }.map(\.name)
        let keys = items.map(\.key).sorted()
        #expect(names == expected.map(\.name))
        #expect(keys == expected.map(\.key))
    }

    @Test("`sorted` passes on the error of a comparison", arguments: [2, 100])
    func error(count: Int) {
        #expect(throws: Refusal.self) { try (0..<count).sorted { _, _ in throw Refusal() } }
    }
}
