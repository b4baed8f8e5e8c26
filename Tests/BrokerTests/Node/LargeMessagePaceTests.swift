import Base
import Broker
import Testing

@Suite("The pace of large messages")
final class LargeMessagePaceTests {
    private let pace = LargeMessagePace()
    private var bookings: [LargeMessagePace.Booking?] = [nil, nil]

    /// A message on a node with two loops, whose pressure begins at 80 MB.
    private func ask(
        usedMB: Int, at milliseconds: Int, _ pressure: MemoryPressure = .none, sizeMB: Int = 1,
        loop: Int = 0, nodes: Int = 1
    ) -> LargeMessagePace.Verdict {
        var limits = NodeLimits()
        limits.memory = 100_000_000
        return pace.takeTurn(
            size: sizeMB * 1_000_000, nodes: nodes, used: usedMB * 1_000_000, pressure: pressure,
            workers: 2,
            limits,
            booking: &bookings[loop], now: Instant.zero + .milliseconds(1_000 + milliseconds))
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

    @Test("each serving node of a cluster adds to the needed room and to the length of a turn")
    func cluster() {
        #expect(ask(usedMB: 50, at: 0) == .unpaced)
        let verdicts = [0, 59, 60].map { ask(usedMB: 50, at: $0, nodes: 3) }
        #expect(verdicts == [.hasTurn, .mustWait, .hasTurn])
    }

    @Test("over the limit, only a single node stops pacing")
    func overLimit() {
        #expect(ask(usedMB: 110, at: 0, .over) == .unpaced)
        #expect([0, 1].map { ask(usedMB: 110, at: $0, .over, nodes: 3) } == [.hasTurn, .mustWait])
    }

    @Test("a message that never fits is taken after a pause")
    func progress() {
        #expect([0, 219, 220].map { ask(usedMB: 79, at: $0) } == [.hasTurn, .mustWait, .hasTurn])
    }

    @Test("a message that needs a pause gets its turn beside a steady stream", arguments: [0, 1])
    func booking(streamLoop: Int) {
        var (hasLargeTurn, smallTurns) = (false, 0)
        for time in stride(from: 0, to: 1_000, by: 10) {
            if ask(usedMB: 70, at: time, loop: streamLoop) == .hasTurn { smallTurns += 1 }
            hasLargeTurn = hasLargeTurn || ask(usedMB: 70, at: time, sizeMB: 5) == .hasTurn
        }
        #expect(hasLargeTurn && smallTurns > 10)
    }

    @Test("turns that are due together after a stall still keep their distance")
    func stall() {
        #expect(ask(usedMB: 79, at: 0) == .hasTurn)
        #expect([0, 1].map { ask(usedMB: 79, at: 1, loop: $0) } == [.mustWait, .mustWait])
        #expect([0, 1].map { ask(usedMB: 79, at: 5_000, loop: $0) } == [.hasTurn, .mustWait])
        #expect([5_219, 5_220].map { ask(usedMB: 79, at: $0, loop: 1) } == [.mustWait, .hasTurn])
    }

    @Test("a turn whose message has gone lapses")
    func lapse() {
        #expect(ask(usedMB: 70, at: 0) == .hasTurn)
        #expect(ask(usedMB: 70, at: 0, sizeMB: 5) == .mustWait)
        #expect([519, 520].map { ask(usedMB: 70, at: $0) } == [.mustWait, .hasTurn])
    }
}
