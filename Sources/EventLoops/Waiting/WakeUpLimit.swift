import Base

/// Lets an idle thread poll its sockets at most once per `interval`.
///
/// Waking a thread costs more than handling a small message, and so does a disk sync. With an
/// interval, all input in it shares one of each. Timers and other workers' requests wait too.
///
/// A commit does not wait. Its completed write interrupts the pause, and so does urgent mail: the
/// results of a commit, and mail from threads that are not loops. That turn polls no socket.
///
/// ```
///   |<------------------------ interval ------------------------>|
///   read, start a write, pause . . written: send, pause . . . . . read, start a write
/// ```
/// Owned by one loop or `Carrier`. The handler chooses the interval: see
/// `EventLoop.limitWakeUps`.
///
/// The cluster loop needs no interval, because only workers give it work.
package struct WakeUpLimit {
    /// A shorter pause, in nanoseconds, is not worth its system call.
    private static var pauseMin: UInt64 { 20_000 }
    /// After a turn with this many reads, more input may be waiting. A pause would then limit the
    /// throughput, and save little.
    package static var fullTurnReads: UInt64 { 128 }
    /// How often mail may interrupt the pauses of one interval. Without a limit, each loop would
    /// wake for the commits of all others. A write is exempt, because the whole log waits for it.
    package static var mailTurnsMax: Int { 2 }
    /// Loops that share a pause pool their mail turns, up to those of this many.
    private static var loopsMax: Int { 4 }

    package var interval = Duration.zero {
        didSet { intervalNanoseconds = interval.nanoseconds }
    }
    /// Comparing durations would be a library call in every turn.
    private(set) var intervalNanoseconds: Int64 = 0
    /// The pauses that mail has interrupted since `wokeAt`.
    private var mailTurns = 0
    /// The start of the first turn after the last sleep or complete pause.
    private var wokeAt = Instant.zero
    /// `LoopCounters.reads` at the start of the last turn.
    private var readsBefore: UInt64 = 0

    /// The loops that share the pause.
    private let loops: Int

    package init(loops: Int = 1) { self.loops = min(loops, Self.loopsMax) }

    var isActive: Bool { intervalNanoseconds > 0 }

    /// `reads` is the loop's count of reads so far.
    package mutating func beginTurn(at now: Instant, hasWaited: Bool, reads: UInt64) {
        if hasWaited {
            wokeAt = now
            mailTurns = 0
        }
        readsBefore = reads
    }

    package var allowsMailTurn: Bool { mailTurns < Self.mailTurnsMax &* loops }

    package mutating func recordMailTurn() { mailTurns += 1 }

    /// The nanoseconds for which an idle loop pauses before it waits for events, or 0.
    package func pause(at now: Instant, reads: UInt64) -> Int64 {
        guard reads &- readsBefore < Self.fullTurnReads else { return 0 }
        let left = (wokeAt + interval).nanoseconds(since: now)
        return left < Self.pauseMin ? 0 : Int64(clamping: left)
    }
}
