import Base
import Inbox
import NodeAPI
import Policy

/// Removes the data that a `StoredPurge` names, and then that tombstone.
///
/// ```
///   delete the tenant's records --> wait until every worker refuses the clients
///       --> survey --empty--> delete the tombstone
///             ^  '--> confirm the tombstone --> remove what was found --.
///             '---------------------------------------------------------'
/// ```
/// A survey does not find the delayed messages of one user. One pass through those of the tenant
/// cancels them, before the tombstone is deleted.
///
/// It blocks the thread that uses the channel. Any number may run at once, on any nodes, and each
/// may stop at any point. Invariants: it removes only what it has found before it confirmed the
/// tombstone, and it deletes the tombstone only after the data.
package struct PurgeRun {
    /// The pause while routes are being removed, or after a failure.
    private static let pause = Duration.milliseconds(20)

    /// The persistent sessions that its first survey has found.
    package private(set) var sessions: Int?
    private let purge: StoredPurge
    private let revision: UInt64
    private let channel: NodeChannel
    private var deadline: Instant
    /// Where the pass through the delayed messages continues; nil at its start.
    private var nextDelayed: DelayedMessages.ID?

    package init(_ purge: StoredPurge, revision: UInt64, _ channel: NodeChannel, time: Duration) {
        self.purge = purge
        self.revision = revision
        self.channel = channel
        deadline = channel.now + time
    }

    /// Gives an unfinished run more time. It keeps its place among the delayed messages, which can
    /// be too many for one turn.
    mutating func extend(by time: Duration) { deadline = channel.now + time }

    private var hasTime: Bool { channel.now < deadline && !channel.isClosed }

    /// Works until its time is over. Returns whether the tombstone is gone.
    package mutating func complete() -> Bool {
        while hasTime {
            if (try? attempt()) == true { return true }
            channel.runtime.wait(for: Self.pause)
        }
        return false
    }

    /// Returns false at the deadline.
    private mutating func attempt() throws(QueueError) -> Bool {
        if purge.user == nil { try deleteRecords() }
        guard try awaitWorkers() else { return false }
        // A message can move from an outbox to the delayed messages behind the back of one survey.
        let emptySurveysNeeded = purge.user == nil ? 2 : 1
        var emptySurveys = 0
        while emptySurveys < emptySurveysNeeded {
            let survey = try PurgeSurvey(purge, channel)
            guard try confirmed() != nil else { return true }
            sessions = sessions ?? survey.data.sessions
            emptySurveys = survey.isEmpty ? emptySurveys + 1 : 0
            guard !survey.isEmpty else { continue }
            try remove(survey)
            guard hasTime else { return false }
            channel.runtime.wait(for: Self.pause)
        }
        if purge.user != nil, try !cancelDelayedMessages() { return false }
        try change([.delete(purge.key, if: .revision(revision))])
        return try confirmed() == nil
    }

    /// The current configuration, or nil if it no longer has this tombstone.
    private func confirmed() throws(QueueError) -> StoredConfiguration? {
        let configuration = try channel.currentConfiguration()
        let current: Versioned<StoredPurge>? = configuration.record(purge.key)
        return current?.revision == revision ? configuration : nil
    }

    private func change(_ batch: [StoredChange]) throws(QueueError) {
        let response = channel.ask(.changeConfiguration(batch))
        guard case .configurationChanged = response else { throw QueueError(response) }
    }

    private func deleteRecords() throws(QueueError) {
        while hasTime, let configuration = try confirmed() {
            func keys<Record: StoredRecord>(_ type: Record.Type) -> [StoredKey] {
                configuration.page(
                    of: type, in: .only(purge.tenant), limit: StoredLimits.batchChangesMax
                ).items.map(\.record.key)
            }
            // Keys come first, because they reach the API even during the purge.
            let all =
                keys(StoredAPIKey.self) + keys(StoredUser.self) + keys(StoredBan.self)
                + keys(StoredRules.self)
            guard !all.isEmpty else { return }
            // The first change makes the batch fail if it arrives after the end of the purge.
            try change(
                [.annotate(purge, revision: revision)]
                    + all.prefix(StoredLimits.batchChangesMax - 1).map { .delete($0) })
        }
    }

    /// After this, no client and no request can add data that a survey would miss.
    private func awaitWorkers() throws(QueueError) -> Bool {
        let shard = DelayedShards.name(0, of: purge.tenant.bytes)
        let queue = AdminSessionName(tenant: purge.tenant, clientID: shard.clientID)
        let barrier = InsertBarrier(queue: ManagedQueue(queue, channel), revision: revision) {
            [channel] in channel.isClosed
        }
        return try barrier.wait(atMost: deadline - channel.now)
    }

    // MARK: Removal

    private mutating func remove(_ survey: PurgeSurvey) throws(QueueError) {
        for part in survey.inboxParts { try removeSessions(in: part) }
        if survey.data.delayedMessages > 0 { _ = try cancelDelayedMessages() }
        for part in survey.retainedParts { try removeRetainedMessages(in: part) }
    }

    private func removeSessions(in part: PurgeSurvey.Part) throws(QueueError) {
        let (end, through) = (part.found.next, part.found.newest)
        var key = part.start
        while hasTime {
            let step = try channel.call { [purge, key] in
                $0.purgeInbox(purge, from: key, through: through, $1)
            }
            guard !step.next.isEmpty, end.isEmpty || step.next.lexicographicallyPrecedes(end)
            else { return }
            // The range takes no more sessions until it has removed the routes of the last ones.
            if step.isEmpty { channel.runtime.wait(for: Self.pause) }
            key = step.next
        }
    }

    /// Returns false at the deadline.
    private mutating func cancelDelayedMessages() throws(QueueError) -> Bool {
        let delayed = DelayedMessages(tenant: purge.tenant, channel: channel)
        let wanted = DelayedMessages.Selection(topic: nil, user: purge.user.map { Array($0.utf8) })
        repeat {
            let page = try delayed.list(wanted, from: nextDelayed, limit: .max)
            if !page.items.isEmpty {
                guard try confirmed() != nil else { return true }
                _ = try delayed.cancel(page.items.map(\.id))
            }
            nextDelayed = page.next
        } while nextDelayed != nil && hasTime
        return nextDelayed == nil
    }

    private func removeRetainedMessages(in part: PurgeSurvey.Part) throws(QueueError) {
        let (tenant, key, through) = (purge.tenant, part.start, part.found.newest)
        var left = part.found.data.retainedMessages
        while left > 0, hasTime {
            let step = try channel.call {
                $0.purgeRetained(tenant, from: key, through: through, $1)
            }
            // Newer messages are left to the next survey.
            guard step.data.retainedMessages < left else { return }
            left = step.data.retainedMessages
        }
    }
}
