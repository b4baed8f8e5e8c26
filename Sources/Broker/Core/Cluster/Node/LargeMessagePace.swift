import Base

/// Lets the loops of a node take turns with large messages while their copies might cause memory
/// pressure. Other clients would be refused for that, but a large message can wait.
///
/// A turn lasts until the message's copies show in a measurement. If the next message does not fit
/// even then, the node idles for a while to return freed memory, and takes it regardless.
package final class LargeMessagePace: Sendable {
    /// Whether a message may start now.
    package enum Verdict: Sendable {
        /// Memory is ample, or so short that the tenants' shares decide.
        case unpaced
        case hasTurn, mustWait
    }

    /// How many copies a stored message has on its way through batch, log and state.
    private static var copies: Int { 8 }
    /// More loops than this hardly start a large message between two measurements.
    private static var concurrentMax: Int { 8 }
    /// A turn is as long as the message takes at 50 MB/s.
    private static var nanosecondsPerByte: Int { 20 }
    private static var idleMin: Duration { .milliseconds(200) }
    /// The idle time of a larger message, in its turns.
    private static var idleTurns: Int { 4 }

    private let turnEnd = AtomicCells(count: 1)

    package init() {}

    /// `used` is a fresh measurement of the node's memory.
    package func takeTurn(
        size: Int, used: Int, pressure: MemoryPressure, workers: Int, _ limits: NodeLimits,
        now: Instant
    ) -> Verdict {
        let high = limits.memory / 100 * limits.memoryHighPercent
        // Under pressure, the aim is to stay well below the limit, where publishes are refused.
        let ceiling = pressure == .none ? high : (high + limits.memory) / 2
        let (room, needed) = (ceiling - used, Self.copies * size)
        guard pressure != .over, room < needed * min(workers, Self.concurrentMax) else {
            return .unpaced
        }
        let turn = Duration.nanoseconds(size * Self.nanosecondsPerByte)
        let idle = room < needed ? max(turn * Self.idleTurns, Self.idleMin) : .zero
        var end = turnEnd.load(0)
        guard now >= Instant(nanoseconds: end) + idle,
            turnEnd.exchange(0, expected: &end, desired: (now + turn).nanoseconds)
        else { return .mustWait }
        return .hasTurn
    }
}
