import Base

/// The direct messages of one connection to a persistent session.
///
/// ```
///   sent ──> flight ──PUBACK, and older entries removed──> done
///              └──handed back──> copy ──stored entry is pushed──> bound copy ──PUBACK──> removed
///                                  └──PUBACK──> gone; its entry is removed on arrival
/// ```
/// Owned by the session's `StoredState`, from its first invitation until `isUnused`. Each flight
/// that awaits its PUBACK, and each copy, holds one of the `LeasedPacketIDs`. There are never both
/// flights and copies.
final class DirectFlights {
    /// A message whose publisher's worker has had no response.
    struct Flight {
        let ticket: UInt64
        let after: UInt64
        let sentAt: Instant
        let sender: WorkerAddress
        let packetID: UInt16
        /// The index in `queues`.
        let queue: UInt8
        /// Its place among the messages that share the ticket, and whether it is their last.
        let position: UInt16
        let isLast: Bool
        var isAcknowledged = false
    }

    /// A message that awaits its PUBACK, and that a queue has or will have.
    struct Copy {
        /// That of its `DirectMark`.
        let serial: UInt32
        let membership: GroupMembership?
        /// Nil until the entry has been pushed.
        var sequence: UInt64?
    }

    /// A queue that direct messages may bypass.
    struct Queue {
        /// Nil for the session's own queue.
        let membership: GroupMembership?
        /// The connection's entries up to here are known to be removed.
        var removedThrough: UInt64 = 0
        /// Those up to `through` are removed once that many acknowledge commands are committed.
        var removal: (through: UInt64, commands: UInt32)?
    }

    /// The lowest byte of an invitation is the index of its queue.
    private static var queueMask: UInt64 { 0xFF }

    let session: SessionRef
    /// Zero while there is none.
    private var invitation: UInt64 = 0
    var queues: [Queue] = []
    /// Oldest first.
    private var flights: [Flight] = []
    /// The index of the oldest in `flights`, and that of the oldest without a PUBACK.
    private var head = 0
    private var firstOpen = 0
    /// By packet ID. Never iterated.
    var copies: [UInt16: Copy] = [:]
    var pace = SubscriberPace()
    var timer = TimerID.none
    var hasSentSinceTimer = false
    /// The connection's input up to the last packet that acknowledged it to TCP.
    var acknowledgedBytes: UInt64 = 0
    /// Whether the worker's list of connections with flights has this one.
    var isListed = false

    init(_ session: SessionRef) { self.session = session }

    var isUnused: Bool { invitation == 0 && copies.isEmpty }

    // MARK: Invitations

    var isInviting: Bool { invitation != 0 }

    /// Returns the invitation for a queue, or 0 if too many queues have one. `number` names a new
    /// invitation, and must never be used again.
    func invite(to membership: GroupMembership?, number: UInt64) -> UInt64 {
        if invitation == 0 { invitation = number << 8 }
        if let known = queues.firstIndex(where: { $0.membership === membership }) {
            return invitation | UInt64(known)
        }
        guard queues.count <= Self.queueMask else { return 0 }
        queues.append(Queue(membership: membership))
        return invitation | UInt64(queues.count - 1)
    }

    /// The index of the queue that an invitation is for, or nil if it is not current.
    func queue(invitedBy number: UInt64) -> Int? {
        let index = Int(number & Self.queueMask)
        return number & ~Self.queueMask == invitation && index < queues.count ? index : nil
    }

    /// Call it when no flight is left.
    func withdrawInvitation() {
        invitation = 0
        queues = []
        pace = SubscriberPace()
    }

    // MARK: Flights

    var oldest: Flight? { head < flights.count ? flights[head] : nil }
    var newest: Flight? { flights.last }
    var oldestUnacknowledged: Flight? { firstOpen < flights.count ? flights[firstOpen] : nil }

    func append(_ flight: Flight) { flights.append(flight) }

    func removeOldest() {
        head += 1
        firstOpen = max(firstOpen, head)
        skipAcknowledged()
        guard 2 * head >= flights.count else { return }
        flights.removeSubrange(..<head)
        firstOpen -= exchange(&head, with: 0)
    }

    /// Records a PUBACK. Returns nil if no flight awaits it.
    func acknowledge(_ packetID: UInt16) -> Flight? {
        for position in firstOpen..<flights.count
        where flights[position].packetID == packetID && !flights[position].isAcknowledged {
            flights[position].isAcknowledged = true
            skipAcknowledged()
            return flights[position]
        }
        return nil
    }

    private func skipAcknowledged() {
        while firstOpen < flights.count, flights[firstOpen].isAcknowledged { firstOpen += 1 }
    }
}
