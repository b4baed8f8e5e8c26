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
        var gathering = Gathering(now: now, pauseMax: max, isUnconditional: true)
        for number in 0..<Int32(reads) { gathering.note(number % connections) }
        now = now + .milliseconds(10)
        return gathering.pause(now: now, connections: Int(connections)) { 0 }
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
        var gathering = Gathering(now: now, pauseMax: .microseconds(250), isUnconditional: true)
        for number in Int32(0)..<10 { gathering.note(number) }
        now = now + .milliseconds(1)
        #expect(gathering.pause(now: now, connections: 10) { 0 } == 200_000)
        now = now + .milliseconds(1)
        #expect(gathering.pause(now: now, connections: 10) { 0 } == 0)
    }

    /// A loop with default settings that serves ten connections.
    private struct DefaultLoop {
        private var now = Instant(nanoseconds: 1_000_000_000)
        private var gathering: Gathering
        private var cpuTime: UInt64 = 0
        private(set) var clockReads = 0

        init() {
            gathering = Gathering(now: now, pauseMax: .microseconds(250), isUnconditional: false)
        }

        /// Returns in how many of the milliseconds the loop paused. `busy` and `busyWhilePausing`
        /// are its CPU use in percent.
        mutating func run(
            milliseconds: Int, reads: Int32 = 10, busy: UInt64, busyWhilePausing: UInt64? = nil
        ) -> Int {
            var paused = 0
            for _ in 0..<milliseconds {
                for number in 0..<reads { gathering.note(number) }
                now = now + .milliseconds(1)
                let total = cpuTime
                var hasRead = false
                let pause = gathering.pause(now: now, connections: 10) {
                    hasRead = true
                    return total
                }
                if hasRead { clockReads += 1 }
                if pause > 0 { paused += 1 }
                cpuTime += (pause > 0 ? busyWhilePausing ?? busy : busy) * 10_000
            }
            return paused
        }
    }

    @Test("by default, a loop with CPU time to spare never pauses")
    func spareTime() {
        var loop = DefaultLoop()
        #expect(loop.run(milliseconds: 1_000, busy: 79) == 0)
        #expect(loop.clockReads == 50)
    }

    @Test("a loop that is short of CPU keeps pausing, although the pauses lower its CPU use")
    func shortage() {
        var loop = DefaultLoop()
        #expect(loop.run(milliseconds: 1_000, busy: 80, busyWhilePausing: 50) > 900)
    }

    @Test("pausing stops within 250 ms after the shortage of CPU")
    func endOfShortage() {
        var loop = DefaultLoop()
        #expect(loop.run(milliseconds: 30, busy: 100) > 0)
        _ = loop.run(milliseconds: 250, busy: 40)
        #expect(loop.run(milliseconds: 1_000, busy: 40) == 0)
    }

    @Test("the CPU clock is not read at event rates that allow no pause")
    func lowRate() {
        var loop = DefaultLoop()
        #expect(loop.run(milliseconds: 1_000, reads: 1, busy: 100) == 0)
        #expect(loop.clockReads == 0)
    }
}
