import TestKit
import Testing
import fuzz

@Suite("Short fuzz run of whole sessions")
struct SessionFuzzSliceTests {
    @Test("client input neither breaks a worker nor leaks state", arguments: Seed.series(3))
    func slice(seed: Seed) throws {
        let target = try #require(FuzzTable.all.first { $0.name == "session" })
        let found = target.feed(seed: seed.value, first: 0, count: 60)
        #expect(found == nil, "\(found?.failure ?? "")")
    }
}
