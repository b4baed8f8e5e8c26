import Base

/// The large retained messages that wait to be inserted into the queues of persistent sessions.
///
/// The sessions that subscribe to one message are collected, so that their queues share a stored
/// copy. Messages take turns, one insert each. Owned by one worker. The records count for their
/// tenants, whose replays stop reading when those are full.
struct SharedReplays {
    /// A message, and the queues that are still to get it.
    final class Waiting {
        let record: HeldRecord
        fileprivate let dueAt: Instant
        fileprivate(set) var copies: [ReplayedCopy] = []

        fileprivate init(_ record: SharedBlock, dueAt: Instant) {
            record.retain()
            self.record = HeldRecord(record)
            self.dueAt = dueAt
        }
    }

    private var collecting: [Waiting] = []
    private var due: [Waiting] = []
    /// By the address of the record. Never iterated.
    private var byRecord: [UInt: Waiting] = [:]
    /// When the earliest timer fires. A later one may be set too, and then finds nothing to do.
    private var timerAt = Instant.distantFuture
    /// The copies of a large message that are being inserted.
    var largeCopies = 0

    /// `isPopular` says that another session has just read the message, so more may follow.
    mutating func add(_ copy: ReplayedCopy, of record: SharedBlock, isPopular: Bool, now: Instant) {
        if let known = byRecord[record.address] { return known.copies.append(copy) }
        let message = Waiting(record, dueAt: now + WorkerLimits.sharedReplayDelay)
        message.copies = [copy]
        byRecord[record.address] = message
        if isPopular { collecting.append(message) } else { due.append(message) }
    }

    /// The message whose turn it is.
    mutating func next(now: Instant) -> Waiting? {
        let ripe = collecting.prefix { $0.dueAt <= now }.count
        due += collecting.prefix(ripe)
        collecting.removeFirst(ripe)
        return due.first
    }

    /// Ends the turn of the message that `next` has returned, and removes some of its copies.
    mutating func take(where isTaken: (ReplayedCopy) -> Bool) -> [ReplayedCopy] {
        let message = due.removeFirst()
        let taken = message.copies.filter(isTaken)
        message.copies.removeAll(where: isTaken)
        if message.copies.isEmpty {
            byRecord[message.record.block.address] = nil
        } else {
            due.append(message)
        }
        return taken
    }

    mutating func armTimer(_ timers: inout TimerWheel, now: Instant) {
        let next = due.isEmpty ? collecting.first?.dueAt : now + LargeMemory.pollInterval
        guard let next, next < timerAt || timerAt <= now else { return }
        timerAt = next
        _ = timers.schedule(at: next, token: 0, kind: TimerKind.sharedReplays.rawValue)
    }
}
