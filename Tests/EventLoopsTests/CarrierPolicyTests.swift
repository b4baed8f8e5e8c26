import Base
import EventLoops
import Testing

struct CarrierPolicyTests {
    /// A carrier's thread with its two clocks.
    private struct Thread {
        var policy = CarrierPolicy(.automatic)
        var now = Instant(nanoseconds: 1_000_000_000)
        var cpu: UInt64 = 0
        var cpuReadings = 0
        var isGathering = true

        init(_ mode: CarrierMode = .automatic) {
            policy = CarrierPolicy(mode)
            policy.beginCarrying(at: now, cpu: cpu)
        }

        /// Sleeps, and then runs one round, in which it waits for a core for `preempted`.
        mutating func round(idle: Int, busy: Int, preempted: Int = 0) -> Duration? {
            var readings = 0
            now = now + .microseconds(idle)
            policy.beginRound(at: now, isGathering: isGathering) { [cpu] in
                readings += 1
                return cpu
            }
            cpuReadings += readings
            now = now + .microseconds(busy + preempted)
            cpu += UInt64(busy) * 1_000
            return policy.recordWork(until: now) { [cpu] in cpu }
        }

        /// Repeats a round for a minute. Returns the time until the loops were released.
        mutating func timeToRelease(idle: Int, busy: Int, preempted: Int = 0) -> Duration? {
            let start = now
            while now < start + .seconds(60) {
                if round(idle: idle, busy: busy, preempted: preempted) != nil { return now - start }
            }
            return nil
        }

        /// `load` is that of the released loops, in thousandths of a core.
        func tries(load: UInt64) -> Bool { policy.isLight(cpu: load * 250_000, in: policy.holdMin) }

        /// Carries the loops until a burst comes. Returns for how long they are released.
        mutating func attempt(lasting milliseconds: Int) -> Duration? {
            policy.beginCarrying(at: now, cpu: cpu)
            return round(idle: milliseconds * 1_000, busy: 5_000)
        }
    }

    @Test("a light load stays carried", arguments: [(1_900, 100), (700, 1_300), (96_000, 4_000)])
    func light(idle: Int, busy: Int) {
        var thread = Thread()
        #expect(thread.timeToRelease(idle: idle, busy: busy) == nil)
        #expect(thread.cpuReadings <= 6_000)
    }

    @Test(
        "the busier the carrier is, the sooner it releases the loops",
        arguments: [(100, 5), (90, 10), (80, 20), (75, 40)])
    func busy(percent: Int, milliseconds: Int) throws {
        var thread = Thread()
        let time = thread.timeToRelease(idle: 100 - percent, busy: percent)
        #expect(try #require(time) <= .milliseconds(milliseconds))
    }

    @Test("a carrier that does not gather must be idle for longer")
    func notGathering() {
        var thread = Thread()
        thread.isGathering = false
        #expect(thread.timeToRelease(idle: 450, busy: 550) == nil)
        #expect(thread.timeToRelease(idle: 350, busy: 650) != nil)
    }

    @Test("the longer a round has stalled the loops, the longer they stay released")
    func longRound() {
        for (busy, hold) in [(5_000, 250), (55_000, 10_250), (9_000_000, 30_000)] {
            var thread = Thread()
            #expect(thread.round(idle: 1_000_000, busy: busy) == .milliseconds(hold))
        }
    }

    @Test("a light carrier that waits for a core keeps the loops")
    func preempted() {
        var thread = Thread()
        #expect(thread.round(idle: 20_000, busy: 100, preempted: 50_000) == nil)
        #expect(thread.timeToRelease(idle: 1_900, busy: 100) == nil)
    }

    @Test("a call that blocks the carrier for long releases the loops")
    func blocked() {
        var thread = Thread()
        #expect(thread.round(idle: 20_000, busy: 0, preempted: 100_000) == .milliseconds(19_500))
    }

    @Test("a carrier that never sleeps releases the loops although it gets little CPU")
    func starved() {
        var thread = Thread()
        #expect(thread.timeToRelease(idle: 0, busy: 100, preempted: 900) == .milliseconds(50))
    }

    @Test("the carrier never tries a load of several cores")
    func heavy() {
        #expect(!Thread().tries(load: 1_500))
        #expect(Thread().tries(load: 1_400))
    }

    @Test("each failed attempt doubles the wait for the next one, up to eight seconds")
    func failedAttempts() {
        var thread = Thread()
        for hold in [500, 1_000, 2_000, 4_000, 8_000, 8_000] {
            #expect(thread.attempt(lasting: 900) == .milliseconds(hold))
        }
    }

    @Test("a burst after a long time on the carrier does not delay the next attempt")
    func burst() {
        var thread = Thread()
        for _ in 0..<5 { _ = thread.attempt(lasting: 0) }
        #expect(thread.attempt(lasting: 2_000) == .milliseconds(250))
    }

    @Test("the alternating mode changes every few milliseconds, whatever the load")
    func alternating() {
        var thread = Thread(.alternating)
        #expect(thread.timeToRelease(idle: 990, busy: 10) == .milliseconds(3))
        #expect(thread.tries(load: 64_000))
    }
}
