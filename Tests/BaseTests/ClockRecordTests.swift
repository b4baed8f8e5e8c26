import Base
import Testing

@Suite("The downtime that counts for expiry")
struct ClockRecordTests {
    private static let day: Int64 = 86_400
    private static let start = WallTime(milliseconds: 1_800_000_000_000)

    private func reading(boot: UInt64, uptime: Int64, wall: Int64, isSynchronized: Bool = false)
        -> ClockRecord.Reading
    {
        .init(
            boot: boot, now: .zero + .seconds(uptime),
            wallTime: Self.start.shifted(byMilliseconds: wall * 1_000),
            isSynchronized: isSynchronized)
    }

    /// `wall` is the lead of the wall clock over the cluster time.
    private func record(wall: Int64 = 0, isSynchronized: Bool = true) -> ClockRecord {
        let last = reading(boot: 1, uptime: 100, wall: wall, isSynchronized: isSynchronized)
        return ClockRecord(NodeClock(Self.start, at: last.now), last)
    }

    private func seconds(_ clock: NodeClock, at reading: ClockRecord.Reading) -> Int64 {
        clock.steadyTime(at: reading.now).lead(over: Self.start) / 1_000
    }

    private func countedSeconds(
        since last: ClockRecord? = nil, until next: ClockRecord.Reading,
        trust: ClockRecord.Trust = .ifSynchronized
    ) -> Int64 {
        seconds((last ?? record()).resume(at: next, trust: trust), at: next)
    }

    private var morning: ClockRecord.Reading {
        reading(boot: 2, uptime: 30, wall: Self.day, isSynchronized: true)
    }

    @Test("within one boot, the wall clock has no effect", arguments: [-day, 3_600, 400 * day])
    func sameBoot(wall: Int64) {
        let next = reading(boot: 1, uptime: 3_700, wall: wall, isSynchronized: true)
        #expect(countedSeconds(until: next) == 3_600)
        #expect(record().resume(at: next, trust: .byVote).claim == nil)
    }

    @Test("after a reboot without a time service, only what both clocks confirm counts")
    func reboot() {
        #expect(countedSeconds(until: reading(boot: 2, uptime: 30, wall: Self.day)) == 30)
        #expect(countedSeconds(until: reading(boot: 2, uptime: 30, wall: -Self.day)) == 0)
        #expect(countedSeconds(until: reading(boot: 2, uptime: Self.day, wall: 20)) == 20)
        #expect(countedSeconds(until: reading(boot: 2, uptime: Self.day, wall: Self.day)) == 600)
    }

    @Test("a clock that was synchronized before and after a reboot measures the downtime")
    func synchronized() {
        #expect(countedSeconds(until: morning) == Self.day)
        #expect(countedSeconds(since: record(isSynchronized: false), until: morning) == 30)
    }

    @Test("a downtime that was not counted is never counted later")
    func earlierDowntime() {
        #expect(countedSeconds(since: record(wall: Self.day - 900), until: morning) == 900)
        let estimate = ClockRecord(estimatedFrom: Self.start...Self.start, at: morning.wallTime)
        #expect(countedSeconds(since: estimate, until: morning) == 30)
    }

    @Test(
        "the age of a backup is no downtime",
        arguments: [ClockRecord.Trust.byVote, .ifSynchronized])
    func backup(trust: ClockRecord.Trust) {
        let record = ClockRecord(restoring: Self.start, at: morning.wallTime)
        #expect(countedSeconds(since: record, until: morning, trust: trust) == 0)
    }

    @Test("a member only claims the downtime")
    func member() {
        let clock = record().resume(
            at: morning, trust: .byVote)
        #expect(seconds(clock, at: morning) == 30)
        #expect(clock.claim == DowntimeClaim(lead: (Self.day - 30) * 1_000, basis: .synchronized))
    }

    @Test("a late time service counts unless something was stored", arguments: [false, true])
    func late(hasStored: Bool) {
        let clock = record().resume(
            at: reading(boot: 2, uptime: 9, wall: 0), trust: .ifSynchronized)
        record().countLate(on: clock, at: reading(boot: 2, uptime: 20, wall: 9 * Self.day))
        #expect(clock.lateDowntime == nil)
        if hasStored { clock.settle(lateDowntime: 0) }
        record().countLate(on: clock, at: morning)
        #expect(seconds(clock, at: morning) == (hasStored ? 21 : Self.day))
    }

    @Test("a record without the kernel's status is not trusted", arguments: [false, true])
    func layout(hasStatus: Bool) {
        let bytes = Array(record(isSynchronized: true).encoded.dropLast(hasStatus ? 0 : 1))
        var decoded = ClockRecord.blank
        let end = Wire.decode(bytes) { wire in
            decoded.code(&wire, hasStatus: hasStatus)
            return wire.unread.count
        }
        #expect(end == 0)
        #expect(bytes.count == (hasStatus ? 49 : 48))
        #expect(decoded == record(isSynchronized: hasStatus))
    }

    @Test("each field of a stored record has its place")
    func storedFields() throws {
        let stored = Wire.encode { wire in
            for number: UInt64 in [11, 12, 13, 14, 15, .max] { wire.put(number) }
            wire.put(true)
        }
        let record = try #require(Wire.decode(stored, ClockRecord.read))
        let fields = Mirror(reflecting: record).children.map(\.value)
        let times = [13, 14, 15].map { WallTime(milliseconds: $0) }
        let reading = ClockRecord.Reading(
            boot: 11, now: Instant(nanoseconds: 12), wallTime: times[0], isSynchronized: true)
        #expect(fields.compactMap { $0 as? ClockRecord.Reading } == [reading])
        #expect(fields.compactMap { $0 as? WallTime } == [times[1], times[2]])
        #expect(fields.compactMap { $0 as? Int64 } == [-1])
        #expect(record.encoded == stored)
    }

    @Test("ranges from the future continue there, and messages keep the wall time")
    func future() {
        let (now, ahead) = (
            reading(boot: 1, uptime: 5, wall: 0), Self.start.advanced(bySeconds: 999_999)
        )
        let clock = ClockRecord(estimatedFrom: ahead...ahead, at: Self.start).resume(
            at: now, stored: ahead, trust: .ifSynchronized)
        #expect(clock.steadyTime(at: now.now) == ahead)
        #expect(clock.messageTime(at: now.now) == Self.start)
    }
}
