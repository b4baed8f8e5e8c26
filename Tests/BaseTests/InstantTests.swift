import Base
import Testing

@Suite("Durations in nanoseconds")
struct InstantTests {
    @Test(
        "a whole number of nanoseconds converts exactly, on both sides of the fast path's limit",
        arguments: [
            0, 1, -1, 999_999_999, 1_000_000_000, 9_444_732_965_739, 9_444_732_965_740,
            -9_444_732_965_740, 86_400_000_000_000, Int64.max, Int64.min,
        ])
    func exact(nanoseconds: Int64) {
        #expect(Duration.nanoseconds(nanoseconds).nanoseconds == nanoseconds)
    }

    @Test("a fraction of a nanosecond is dropped, and a duration that is too long saturates")
    func inexact() {
        let almostTwo = Duration(secondsComponent: 0, attosecondsComponent: 1_999_999_999)
        #expect(almostTwo.nanoseconds == 1)
        #expect(Duration.seconds(Int64.max).nanoseconds == .max)
        #expect(Duration.seconds(-Int64.max).nanoseconds == .min)
    }
}
