import Base
import Broker
import Testing

@Suite("The pace of large messages")
struct LargeMessagePaceTests {
    private let pace = LargeMessagePace()

    /// A message of 1 MB on a node with two loops, whose pressure begins at 80 MB.
    private func ask(
        usedMB: Int, at milliseconds: Int, _ pressure: MemoryPressure = .none
    ) -> LargeMessagePace.Verdict {
        var limits = NodeLimits()
        limits.memory = 100_000_000
        return pace.takeTurn(
            size: 1_000_000, used: usedMB * 1_000_000, pressure: pressure, workers: 2, limits,
            now: Instant.zero + .milliseconds(1_000 + milliseconds))
    }

    @Test("nothing waits while all loops have room for their copies")
    func ample() {
        for _ in 0..<3 { #expect(ask(usedMB: 60, at: 0) == .unpaced) }
        #expect(ask(usedMB: 74, at: 0, .high) == .unpaced)
    }

    @Test("the loops take turns while there is room for only one")
    func turns() {
        #expect([0, 19, 20].map { ask(usedMB: 70, at: $0) } == [.hasTurn, .mustWait, .hasTurn])
    }

    @Test("a message that never fits is taken after a pause")
    func progress() {
        #expect([0, 219, 220].map { ask(usedMB: 79, at: $0) } == [.hasTurn, .mustWait, .hasTurn])
    }
}
