import Testing
import fuzz

@Suite("Short fuzz runs")
struct FuzzSliceTests {
    @Test("a short fuzz run finds no failure", arguments: ["websocket", "proxy"])
    func slice(name: String) throws {
        let target = try #require(FuzzTable.all.first { $0.name == name })
        #expect(target.feed(seed: 1, first: 0, count: 400)?.failure == nil)
    }
}
