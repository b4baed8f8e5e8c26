import Testing
import fuzz

@Suite("Short run of the links fuzz target")
struct FuzzSliceTests {
    @Test("a short run of the fuzz target finds no failure")
    func slice() throws {
        let target = try #require(FuzzTable.all.first { $0.name == "links" })
        #expect(target.feed(seed: 1, first: 0, count: 2000)?.failure == nil)
    }
}
