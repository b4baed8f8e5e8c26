import Base
import KV
import Testing

@Suite("The window of uncommitted entries")
struct EntryWindowTests {
    private func delays(_ steps: [(applied: UInt64, milliseconds: Int)], bytes: Int = 100) -> [Bool]
    {
        var window = EntryWindow()
        return steps.map {
            let delays = window.delays(
                bytes: bytes, applied: $0.applied, now: .zero + .milliseconds($0.milliseconds))
            if !delays { window.endWait() }
            return delays
        }
    }

    @Test("a third small entry waits for the first to commit")
    func third() {
        #expect(
            delays([(5, 0), (5, 0), (5, 0), (6, 1), (6, 1)]) == [false, false, true, false, true])
        #expect(!delays([(5, 0), (5, 0), (5, 0)], bytes: 1 << 20).contains(true))
    }

    @Test("lost entries delay only one later entry")
    func lost() {
        let steps = delays([(5, 0), (5, 0), (5, 0), (5, 20), (6, 21), (7, 22)])
        #expect(steps == [false, false, true, false, false, false])
    }
}
