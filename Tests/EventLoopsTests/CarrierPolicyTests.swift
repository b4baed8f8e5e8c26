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

        init(_ mode: CarrierMode = .automatic) {
            policy = CarrierPolicy(mode)
            policy.beginCarrying(at: now, cpu: cpu)
        }

        /// Sleeps, and then runs one round, in which it waits for a core for `preempted`.
        mutating func round(idle: Int, busy: Int, preempted: Int = 0) -> Duration? {
            var readings = 0
            now = now + .microseconds(idle)
            policy.beginRound(at: now) { [cpu] in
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

    @Test("after a long round, the loops stay released for 200 times as long, within limits")
    func longRound() {
        for (busy, hold) in [(5_000, 1), (50_000, 10), (9_000_000, 30)] {
            var thread = Thread()
            #expect(thread.round(idle: 500_000, busy: busy) == .seconds(hold))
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
        #expect(thread.round(idle: 20_000, busy: 0, preempted: 100_000) == .seconds(20))
    }

    @Test("a carrier that never sleeps releases the loops although it gets little CPU")
    func starved() {
        var thread = Thread()
        #expect(thread.timeToRelease(idle: 0, busy: 100, preempted: 900) == .milliseconds(50))
    }

    @Test("released loops are carried again below 0.7 cores")
    func lightAgain() {
        let policy = CarrierPolicy(.automatic)
        #expect(policy.isLight(cpu: 690_000_000, in: .seconds(1)))
        #expect(!policy.isLight(cpu: 710_000_000, in: .seconds(1)))
    }

    @Test("the alternating mode changes every few milliseconds, whatever the load")
    func alternating() {
        var thread = Thread(.alternating)
        #expect(thread.timeToRelease(idle: 990, busy: 10) == .milliseconds(3))
        #expect(thread.policy.isLight(cpu: .max, in: thread.policy.holdMin))
    }
}
