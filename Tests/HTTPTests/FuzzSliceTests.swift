import Testing
import fuzz

@Suite("Short fuzz run of the HTTP decoder")
struct FuzzSliceTests {
    @Test("a short fuzz run finds no failure")
    func slice() throws {
        let target = try #require(FuzzTable.all.first { $0.name == "http" })
        #expect(target.feed(seed: 1, first: 0, count: 5_000)?.failure == nil)
    }
}
