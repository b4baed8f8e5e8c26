import Base
import CLinux
import Glibc

/// Relates this machine's boot clock to the start time that all generators of a run were given.
///
/// The wall clock is read once, so a later step of it has no effect. Each generator begins when its
/// own wall clock shows the start time. `ClockOffsets` bounds the differences between the clocks.
package struct RunClock: Sendable {
    /// Stamps count from a multiple of this before the start. That is 4.5 years, which keeps them
    /// above the boot clock of a run without shards, and below the limit of `binaryStamp`.
    private static let stampPeriod: UInt64 = 1 << 57
    /// A generator that is later than this would be out of step with the others.
    private static let latenessMax = Duration.seconds(1)
    /// A start that is further away is taken for a typing mistake.
    private static let waitMax = Duration.seconds(7 * 86_400)

    let start: Instant
    /// Added to the boot clock, with wrapping, it gives the time in a stamp. It is even, because
    /// `PacketIDWindow` does not keep the lowest bit.
    let stampOffset: UInt64

    package init(startingAt time: WallTime) throws(ScenarioError) {
        let now = Instant(nanoseconds: apus_boot_clock())
        let wall = apus_wall_clock()
        let ahead =
            Duration.milliseconds(Int64(clamping: time.milliseconds)) - .nanoseconds(Int64(wall))
        guard ahead <= Self.waitMax else {
            throw ScenarioError("--start-at is more than a week away; check its date")
        }
        try Self.check(lateness: .zero - ahead)
        start = now + ahead
        let stamp = Self.stampPeriod + time.milliseconds * 1_000_000 % Self.stampPeriod
        stampOffset = (stamp &- start.nanoseconds) & ~1
    }

    /// No message of this run has an earlier time in its stamp.
    var firstStamp: UInt64 { (start.nanoseconds &+ stampOffset) & ~1 }

    /// Nanoseconds since the start.
    func time(of instant: Instant) -> Int {
        Int(truncatingIfNeeded: instant.nanoseconds &- start.nanoseconds)
    }

    /// Call it when the generator is ready to run.
    func wait() throws(ScenarioError) {
        var now: Instant { Instant(nanoseconds: apus_boot_clock()) }
        try Self.check(lateness: now - start)
        while now < start {
            usleep(UInt32(min(start - now, .milliseconds(500)).nanoseconds / 1_000))
        }
    }

    private static func check(lateness: Duration) throws(ScenarioError) {
        guard lateness > latenessMax else { return }
        throw ScenarioError(
            "--start-at passed \(lateness.components.seconds) s ago by this machine's clock; "
                + "start all shards again with a later time")
    }

    /// The kernel's bound on the error of the wall clock in nanoseconds, which an NTP daemon keeps
    /// up to date. Nil if the clock is not synchronized.
    static var kernelError: Int? {
        // Swift's Glibc lacks `adjtimex`. With 64-bit words, `maxerror` is the fourth of the 26 in
        // `struct timex`, in microseconds. A first word of zero only reads.
        typealias Query = @convention(c) (UnsafeMutablePointer<Int>) -> Int32
        let unsynchronized: Int32 = 5
        guard let symbol = dlsym(nil, "adjtimex") else { return nil }
        var words = [Int](repeating: 0, count: 32)
        let state = unsafeBitCast(symbol, to: Query.self)(&words)
        return (0..<unsynchronized).contains(state) && words[3] > 0 ? words[3] * 1_000 : nil
    }
}
