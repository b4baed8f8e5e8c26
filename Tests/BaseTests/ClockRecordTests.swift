import Base
import Testing

@Suite("The downtime that counts for expiry")
struct ClockRecordTests {
    private static let day: Int64 = 86_400
    private static let start = WallTime(milliseconds: 1_800_000_000_000)

    private func reading(boot: UInt64, uptime: Int64, wall: Int64) -> ClockRecord.Reading {
        .init(
            boot: boot, now: .zero + .seconds(uptime),
            wallTime: Self.start.shifted(byMilliseconds: wall * 1_000))
    }

    private func countedSeconds(until next: ClockRecord.Reading) -> Int64 {
        let last = reading(boot: 1, uptime: 100, wall: 0)
        let record = ClockRecord(NodeClock(Self.start, at: last.now), last)
        return record.resume(at: next).steadyTime(at: next.now).lead(over: Self.start) / 1_000
    }

    @Test("within one boot, the wall clock has no effect", arguments: [-day, 3_600, 400 * day])
    func sameBoot(wall: Int64) {
        #expect(countedSeconds(until: reading(boot: 1, uptime: 3_700, wall: wall)) == 3_600)
    }

    @Test("after a reboot, only what both clocks confirm counts")
    func reboot() {
        #expect(countedSeconds(until: reading(boot: 2, uptime: 30, wall: Self.day)) == 30)
        #expect(countedSeconds(until: reading(boot: 2, uptime: 30, wall: -Self.day)) == 0)
        #expect(countedSeconds(until: reading(boot: 2, uptime: Self.day, wall: 20)) == 20)
        #expect(countedSeconds(until: reading(boot: 2, uptime: Self.day, wall: Self.day)) == 600)
    }

    @Test("ranges from the future continue there, and messages keep the wall time")
    func future() {
        let (now, ahead) = (
            reading(boot: 1, uptime: 5, wall: 0), Self.start.advanced(bySeconds: 999_999)
        )
        let clock = ClockRecord(estimatedFrom: ahead...ahead, at: Self.start).resume(
            at: now, stored: ahead)
        #expect(clock.steadyTime(at: now.now) == ahead)
        #expect(clock.messageTime(at: now.now) == Self.start)
    }
}
