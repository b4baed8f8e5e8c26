import Base
import EventLoops
import Testing

/// Tests which traffic makes a loop pause to batch events, and for how long.
struct GatheringTests {
    /// Returns the pause in nanoseconds after 10 ms in which `reads` reads were spread round-robin
    /// over `connections` connections.
    private func pause(
        connections: Int32, reads: Int, max: Duration = .microseconds(250)
    ) -> Int {
        var now = Instant(nanoseconds: 1_000_000_000)
        var gathering = Gathering(now: now, pauseMax: max)
        for number in 0..<Int32(reads) { gathering.note(number % connections) }
        now = now + .milliseconds(10)
        return gathering.pause(now: now, connections: Int(connections))
    }

    @Test("a pause lasts long enough for two expected events")
    func length() {
        #expect(pause(connections: 100, reads: 100) == 200_000)
        #expect(pause(connections: 100, reads: 500) == 40_000)
    }

    @Test(
        """
        with 1,000 connections or more, pauses are three times as long and start at the same rates
        """)
    func fleet() {
        #expect(pause(connections: 999, reads: 100) == 200_000)
        #expect(pause(connections: 1_000, reads: 100) == 600_000)
        #expect(pause(connections: 1_000, reads: 70) == 0)
        #expect(pause(connections: 1_000, reads: 100, max: .zero) == 0)
    }

    @Test("a loop does not pause at very low or very high event rates")
    func bounds() {
        #expect(pause(connections: 100, reads: 70) == 0)
        #expect(pause(connections: 100, reads: 2_000) == 0)
        #expect(pause(connections: 100, reads: 0) == 0)
        #expect(pause(connections: 100, reads: 100, max: .zero) == 0)
    }

    @Test(
        "a loop with few active connections never pauses, because they may be awaiting a response")
    func fewConnections() {
        #expect(pause(connections: 4, reads: 100) == 0)
        #expect(pause(connections: 5, reads: 100) == 200_000)
    }

    @Test("pausing stops when the traffic stops")
    func end() {
        var now = Instant(nanoseconds: 1_000_000_000)
        var gathering = Gathering(now: now, pauseMax: .microseconds(250))
        for number in Int32(0)..<10 { gathering.note(number) }
        now = now + .milliseconds(1)
        #expect(gathering.pause(now: now, connections: 10) == 200_000)
        now = now + .milliseconds(1)
        #expect(gathering.pause(now: now, connections: 10) == 0)
    }
}
