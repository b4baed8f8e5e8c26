import Base

/// Collects the persistent sessions that subscribe to one large retained message, so that their
/// queues share one stored copy.
///
/// Owned by one worker. It holds the replays of one `WorkerLimits.sharedReplayDelay`, and its timer
/// is set exactly while it is not empty.
struct SharedReplays {
    private var messages: [(record: HeldRecord, copies: [ReplayedCopy])] = []
    /// By the address of the record. Never iterated.
    private var positions: [UInt: Int] = [:]

    mutating func add(
        _ copy: ReplayedCopy, of record: SharedBlock, _ timers: inout TimerWheel, now: Instant
    ) {
        if let known = positions[record.address] { return messages[known].copies.append(copy) }
        if messages.isEmpty {
            _ = timers.schedule(
                at: now + WorkerLimits.sharedReplayDelay, token: 0,
                kind: TimerKind.sharedReplays.rawValue)
        }
        record.retain()
        positions[record.address] = messages.count
        messages.append((HeldRecord(record), [copy]))
    }

    mutating func takeDue() -> [(record: HeldRecord, copies: [ReplayedCopy])] {
        positions = [:]
        return exchange(&messages, with: [])
    }
}
