import Base
import Inbox

/// The leaders' eviction requests that wait until the old connection has been read.
///
/// A client may send DISCONNECT and reconnect before its old connection has been read. Evicting it
/// immediately would publish its will, so each eviction waits `WorkerLimits.evictionTurns` turns.
/// The count restarts while the broker has paused the connection, for at most
/// `WorkerLimits.evictionTimeout`. Owned by one worker; in arrival order.
///
/// In a cluster, the new connection is read for as many turns before it asks for an eviction.
struct EvictionQueue {
    struct Eviction {
        let message: OwnerEvictMessage
        let leader: WorkerAddress
        /// The deadline at which the connection is evicted even if its input is unread.
        fileprivate let latest: Instant
        fileprivate var turnsLeft = WorkerLimits.evictionTurns
    }

    private var evictions: [Eviction] = []
    /// Each connection is listed at most once.
    private var claimants: [(session: SessionRef, turnsLeft: Int)] = []

    var isEmpty: Bool { evictions.isEmpty && claimants.isEmpty }

    /// The deadline of the oldest eviction, which applies if its connection stays paused.
    var nextDeadline: Instant { evictions.first?.latest ?? .distantFuture }

    mutating func append(_ message: OwnerEvictMessage, from leader: WorkerAddress, now: Instant) {
        let latest = now + WorkerLimits.evictionTimeout
        evictions.append(Eviction(message: message, leader: leader, latest: latest))
    }

    mutating func append(claimant: SessionRef) {
        claimants.append((claimant, WorkerLimits.evictionTurns))
    }

    /// Counts one turn in which connections were read, and returns those that may now take over.
    mutating func takeDueClaimants() -> [SessionRef] {
        for index in claimants.indices { claimants[index].turnsLeft -= 1 }
        let due = claimants.prefix { $0.turnsLeft == 0 }.map(\.session)
        claimants.removeFirst(due.count)
        return due
    }

    /// Counts one turn in which connections were read, and returns the evictions that are due.
    mutating func takeDue(_ sessions: borrowing LocalSessionTable, now: Instant) -> [Eviction] {
        for index in evictions.indices {
            let isHeld = Self.isDeferred(evictions[index], sessions, now: now)
            evictions[index].turnsLeft =
                isHeld ? WorkerLimits.evictionTurns : evictions[index].turnsLeft - 1
        }
        let due = evictions.filter { $0.turnsLeft == 0 }
        evictions.removeAll { $0.turnsLeft == 0 }
        return due
    }

    /// Whether an eviction waits only for further turns.
    func needsTurn(_ sessions: borrowing LocalSessionTable, now: Instant) -> Bool {
        !claimants.isEmpty || evictions.contains { !Self.isDeferred($0, sessions, now: now) }
    }

    /// Whether the broker has paused the connection, for example for a retained-message replay, so
    /// that it may have unread packets.
    private static func isDeferred(
        _ eviction: Eviction, _ sessions: borrowing LocalSessionTable, now: Instant
    ) -> Bool {
        guard now < eviction.latest,
            let session = sessions.find(SessionRef(token: eviction.message.connectionToken))
        else { return false }
        return session.pointee.phase == .live && session.pointee.pause.isPaused
    }
}
