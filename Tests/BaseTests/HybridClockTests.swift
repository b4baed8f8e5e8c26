import Base
import Testing

@Suite("Hybrid logical clock")
struct HybridClockTests {
    @Test("timestamps increase even if the wall clock stalls or goes backwards")
    func rises() {
        var clock = HybridClock()
        var last = HybridStamp.none
        for time in [5_000, 5_000, 5_000, 5_001, 3_000, 3_001, 9_000] as [UInt64] {
            let stamp = clock.next(WallTime(milliseconds: time))
            #expect(stamp > last)
            #expect(stamp.milliseconds == max(time, last.milliseconds))
            last = stamp
        }
    }

    @Test("a timestamp taken after receiving a message is later than the message's")
    func follows() {
        var ahead = HybridClock()
        var behind = HybridClock()
        let sent = ahead.next(WallTime(milliseconds: 10_400))
        let isAdopted = behind.hear(sent, WallTime(milliseconds: 10_000))
        let next = behind.next(WallTime(milliseconds: 10_001))
        #expect(isAdopted && next > sent)
    }

    @Test("a timestamp more than 500 ms ahead is not adopted")
    func tooFarAhead() {
        var clock = HybridClock()
        let now = WallTime(milliseconds: 10_000)
        _ = clock.next(now)
        let far = [HybridStamp(WallTime(milliseconds: 10_501)), HybridStamp(.max)].map {
            clock.hear($0, now)
        }
        #expect(far == [false, false])
        #expect(clock.last.milliseconds == 10_000)
        let near = clock.hear(HybridStamp(WallTime(milliseconds: 10_500)), now)
        #expect(near && clock.last.milliseconds == 10_500)
    }
}
