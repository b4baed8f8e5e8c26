import Base
import Testing

@Suite("Steady clock")
struct SteadyClockTests {
    private static let hour: UInt64 = 3_600_000

    /// Returns how many milliseconds the clock has advanced after `seconds`, when it is read every
    /// 300 ms. `wall` maps the elapsed milliseconds to the wall clock's reading, counted from 100
    /// hours before the start.
    private func time(after seconds: UInt64, wall: (UInt64) -> UInt64) -> UInt64 {
        let start = 1000 * Self.hour
        var clock = SteadyClock(
            now: Instant(nanoseconds: 77), wallTime: WallTime(milliseconds: start))
        var last = start
        for passed in stride(from: 0, through: seconds * 1_000, by: 300) {
            let time = clock.time(at: Instant(nanoseconds: 77 + passed * 1_000_000)) {
                WallTime(milliseconds: start - 100 * Self.hour + wall(passed))
            }
            #expect(time.milliseconds >= last)
            last = time.milliseconds
        }
        return last - start
    }

    @Test(
        "a step of the wall clock changes a measured duration by at most 1%", arguments: [0, 200])
    func steps(hours: UInt64) {
        let shown = time(after: 3_000) { $0 + hours * Self.hour }
        let expected: UInt64 = hours == 0 ? 2_970_000 : 3_030_000
        #expect(shown.distance(to: expected).magnitude <= 30)
    }

    @Test("the clock follows gradual drift of the wall clock")
    func drift() {
        let shown = time(after: 3_000) { 100 * Self.hour + $0 + $0 / 1_000 }
        #expect(shown.distance(to: 3_003_000).magnitude <= 10)
    }
}
