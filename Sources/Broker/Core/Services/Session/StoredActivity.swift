import Inbox

/// The part of a `StoredState` that exists only while messages are queued or in flight.
struct StoredActivity {
    /// The sizes of the entries that the client has not acknowledged, keyed by sequence. Bounded by
    /// the credit.
    var openSizes = OpenEntrySizes()
    /// The sequences whose PUBREC has arrived and whose PUBREL has not been sent, in PUBREC order.
    /// `committed` holds those that the inbox has committed. Bounded by the Receive Maximum.
    var unreleased: [UInt64] = []
    var committed: Set<UInt64> = []
    /// The packet IDs of QoS 2 publishes that earlier connections left without PUBREL, and that the
    /// client has not used on this connection. At most `InboxLimits.inboundPacketIDsMax`.
    var resumedIDs: [UInt16: MessageFingerprint] = [:]
    /// The acknowledgements that have not been proposed yet. `finished` is the amount that they
    /// remove from the queue.
    var acknowledgements: [AcknowledgeCommand.Entry] = []
    var finished = FinishedEntries()
    /// The estimated queue depth, which keeps retained-message replays from filling the queue.
    var depthEstimate = QueueDepthEstimate(messages: 0, bytes: 0)
    var replayed = ReplayedCopies()
    /// Entries that were pushed but not sent yet. Bounded by the credit, plus unstored QoS 0
    /// messages up to `WorkerLimits.pushWaitingMessages` and `pushWaitingBytes`.
    private(set) var waiting: ArraySlice<WaitingPush> = []
    /// The number of unstored QoS 0 messages in `waiting`. `unstoredBytes` is the size of their
    /// records.
    private var unstoredCount = 0
    private var unstoredBytes = 0
    /// The size of the stored messages in `waiting`.
    private(set) var waitingBytes = 0
    /// The message whose packet is being written.
    var download: Download?
    var outcomes = AwaitedOutcomes()
    /// Entries that were transferred from group inboxes to the session's own inbox, oldest first.
    /// Each is acknowledged to its group when the client next completes a message. Bounded by the
    /// member's credit.
    var transferred: [(membership: GroupMembership, sequence: UInt64)] = []
    /// Leases on group entries that could not be transferred because the session's inbox was full.
    /// The first is retried until it succeeds, and the others follow it. Bounded by the member's
    /// credit.
    var refused: [GroupLease] = []
    /// The number of retries to skip before the next attempt.
    var refusedPause = 0
    var leasedIDs: LeasedPacketIDs?
    var direct: DirectFlights?
    /// The acknowledge commands that have been proposed, and those of them that are committed.
    var commands = (proposed: UInt32(0), committed: UInt32(0))

    /// Whether a new value could replace this one.
    var isUnused: Bool {
        guard openSizes.isEmpty, acknowledgements.isEmpty, waiting.isEmpty, download == nil else {
            return false
        }
        let hasQoS2 = !unreleased.isEmpty || !resumedIDs.isEmpty || !outcomes.isUnused
        let hasLeases = !transferred.isEmpty || !refused.isEmpty || leasedIDs?.count ?? 0 > 0
        return !hasQoS2 && !hasLeases && depthEstimate.messages == 0 && replayed.isEmpty
            && direct == nil && commands.proposed == commands.committed
    }

    /// Whether so many unstored QoS 0 messages are waiting that further ones are dropped.
    var isWaitingFull: Bool {
        unstoredCount >= WorkerLimits.pushWaitingMessages
            || unstoredBytes >= WorkerLimits.pushWaitingBytes
    }

    mutating func wait(_ entry: WaitingPush) {
        waiting.append(entry)
        count(entry, 1)
    }

    mutating func removeFirstWaiting() {
        count(waiting[waiting.startIndex], -1)
        // Free the record now, because a slice keeps its removed elements alive.
        waiting[waiting.startIndex].record = nil
        waiting.removeFirst()
        if waiting.isEmpty { waiting = [] }
    }

    private mutating func count(_ entry: WaitingPush, _ sign: Int) {
        guard entry.sequence == 0 else { return waitingBytes += sign * entry.size }
        unstoredCount += sign
        unstoredBytes += sign * entry.size
    }

    /// Records the PUBACKs of consecutive entries, and returns the size of their messages.
    mutating func finish(_ sequences: Range<UInt64>) -> Int {
        var bytes = 0
        for sequence in sequences {
            bytes += openSizes.remove(sequence) ?? 0
            acknowledgements.append(.init(sequence: sequence, kind: .acknowledged))
        }
        finished.messages += sequences.count
        finished.bytes += bytes
        return bytes
    }
}
