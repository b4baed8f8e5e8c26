import Base

/// Lets the loops of a node take turns with large messages while their copies might cause memory
/// pressure. Other clients would be refused for that, but a large message can wait.
///
/// A turn lasts until the message's copies show in a measurement. If the next message does not fit
/// even then, the node idles for a while to return freed memory, and takes it regardless.
///
/// A replica also stores what the other nodes start. In a cluster, each message therefore counts as
/// if every node that serves clients started one.
///
/// A loop that has to wait books the next free turn, with the idle time before it. The messages of
/// other loops therefore cannot keep a larger one from its turn.
package final class LargeMessagePace: Sendable {
    /// Whether a message may start now.
    package enum Verdict: Sendable {
        /// Memory is ample, or so short on a single node that the tenants' shares decide.
        case unpaced
        case hasTurn, mustWait
    }

    /// A turn that one loop has reserved. It belongs to a message of that size, so that the loop's
    /// other messages cannot take it.
    package struct Booking: Sendable {
        fileprivate let size: Int
        fileprivate var start: Instant
        /// The idle time before the turn.
        fileprivate let idle: Duration
        /// The size of the first other message that has asked since. It books next.
        fileprivate var nextSize: Int?
    }

    /// How many copies a stored message has on its way through batch, log and state.
    private static var copies: Int { 8 }
    /// More loops than this hardly start a large message between two measurements.
    private static var concurrentMax: Int { 8 }
    /// In a larger cluster, a node has a replica of only some of the messages. A factor for each of
    /// hundreds of nodes would make a message wait for minutes.
    private static var nodesMax: Int { 8 }
    /// A turn is as long as the message takes at 50 MB/s.
    private static var nanosecondsPerByte: Int { 20 }
    private static var idleMin: Duration { .milliseconds(200) }
    /// The idle time of a larger message, in its turns.
    private static var idleTurns: Int { 4 }

    /// A turn that is unused for this long has lost its message.
    private static var lapseTime: Duration { .milliseconds(100) }

    /// The end of the last turn that was booked.
    private let turnEnd = AtomicCells(count: 1)
    /// The end of the last turn that has begun, which may have been later than booked.
    private let begunEnd = AtomicCells(count: 1)

    package init() {}

    /// `used` is a fresh measurement of the node's memory. Each loop keeps one `booking`.
    package func takeTurn(
        size: Int, nodes: Int = 1, used: Int, pressure: MemoryPressure, workers: Int,
        _ limits: NodeLimits, booking: inout Booking?, now: Instant
    ) -> Verdict {
        let size = size * min(max(nodes, 1), Self.nodesMax)
        let high = limits.memory / 100 * limits.memoryHighPercent
        // Under pressure, the aim is to stay well below the limit, where publishes are refused.
        let ceiling = pressure == .none ? high : (high + limits.memory) / 2
        let (room, needed) = (ceiling - used, Self.copies * size)
        // A replica cannot refuse what other nodes start, so a cluster stays paced over the limit.
        guard pressure != .over || nodes > 1, room < needed * min(workers, Self.concurrentMax)
        else {
            return .unpaced
        }
        var next: Int?
        if var booked = booking, booked.size == size {
            guard now >= booked.start else { return .mustWait }
            next = booked.nextSize
            // The room may have shrunk since the turn was booked.
            if room >= needed || booked.idle > .zero {
                let hasBegun = begin(&booked, now: now)
                booking = hasBegun ? next.map { book($0, room: room, now: now) } : booked
                return hasBegun ? .hasTurn : .mustWait
            }
        } else if let booked = booking, now < booked.start + Self.lapseTime {
            booking?.nextSize = booked.nextSize ?? size
            return .mustWait
        }
        var booked = book(size, room: room, now: now)
        booked.nextSize = next
        let hasBegun = now >= booked.start && begin(&booked, now: now)
        booking = hasBegun ? nil : booked
        return hasBegun ? .hasTurn : .mustWait
    }

    /// Begins a turn that is due, or postpones it. After a stall, those of all loops are due.
    private func begin(_ booking: inout Booking, now: Instant) -> Bool {
        var previous = begunEnd.load(0)
        booking.start = max(now, Instant(nanoseconds: previous) + booking.idle)
        let end = (booking.start + .nanoseconds(booking.size * Self.nanosecondsPerByte)).nanoseconds
        var booked = turnEnd.load(0)
        while booked < end, !turnEnd.exchange(0, expected: &booked, desired: end) {}
        return booking.start == now && begunEnd.exchange(0, expected: &previous, desired: end)
    }

    private func book(_ size: Int, room: Int, now: Instant) -> Booking {
        let turn = Duration.nanoseconds(size * Self.nanosecondsPerByte)
        let idle = room < Self.copies * size ? max(turn * Self.idleTurns, Self.idleMin) : .zero
        while true {
            var end = turnEnd.load(0)
            let start = max(now, Instant(nanoseconds: end) + idle)
            if turnEnd.exchange(0, expected: &end, desired: (start + turn).nanoseconds) {
                return Booking(size: size, start: start, idle: idle)
            }
        }
    }
}
