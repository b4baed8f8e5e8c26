import Base
import EventLoops
import Inbox
import MQTT
import Policy
import Queues
import Sinks

/// Dead letters, and the message at which a partition is stuck.
extension SinkAdministration {
    /// Returns one page, oldest first, and the position of the next; 0 after the last.
    package func deadLetters(of record: StoredConnector, from first: UInt64, limit: Int)
        throws(QueueError) -> (letters: [DeadLetter], next: UInt64)
    {
        let page = try ManagedQueue(record.deadLetterQueue, channel).peek(from: first, limit: limit)
        return (
            page.previews.map { DeadLetter(SinkMessage($0), payloadBytes: Int($0.payloadBytes)) },
            page.next
        )
    }

    /// Returns a whole letter.
    package func deadLetter(_ id: String, of record: StoredConnector) throws(QueueError)
        -> DeadLetter
    {
        try channel.require(.budgets, for: "single dead letters")
        var first: UInt64 = 0
        repeat {
            guard EventLoop.clock < deadline else { throw QueueError(.refused(.busy)) }
            let page = try ManagedQueue(record.deadLetterQueue, channel).read(
                from: first, limit: InboxLimits.listPageMax)
            for (_, message) in page.entries {
                let letter = DeadLetter(message)
                if letter.id == id { return letter }
            }
            first = page.next
        } while first != 0
        throw QueueError(.notFound, "\(record.subject) has no dead letter with this ID")
    }

    package func removeDeadLetter(_ id: String, of record: StoredConnector, replays: Bool)
        throws(QueueError)
    {
        let letter = try deadLetter(id, of: record)
        try LetterReplay(record, channel, deadline: deadline).remove(
            letter, replays: replays)
    }

    /// Returns the number of letters.
    package func purgeDeadLetters(of record: StoredConnector) throws(QueueError) -> Int {
        let queue = ManagedQueue(record.deadLetterQueue, channel)
        let count = try queue.summary().queuedMessages
        let response = channel.ask(queue.removal)
        guard response.bytes != nil else { throw QueueError(response) }
        return Int(count)
    }

    /// Queues up to `limit` of the oldest letters for the sink again, or publishes received ones.
    package func replayDeadLetters(of record: StoredConnector, limit: Int) throws(QueueError)
        -> ReplayCounts
    {
        try LetterReplay(record, channel, deadline: deadline).replay(limit: limit)
    }

    /// Makes a dead letter of the oldest message of a partition that is paused or failing.
    package func skip(_ stored: Versioned<StoredConnector>, partition number: Int)
        throws(QueueError)
    {
        let partition = try status(of: [stored])[0].partitions[number]
        let queue = ManagedQueue(stored.record.queues[number], channel)
        guard partition.report.isFailing || partition.report.state == .paused,
            let seen = partition.queue.summary, let oldest = try queue.progress()?.oldestSequence,
            oldest != .max
        else {
            throw QueueError(
                .conflict,
                "partition \(number) of \(stored.record.subject) is not stuck at a message: it is "
                    + "\(partition.report.state), and has \(partition.queue.messages) queued")
        }
        let cause = partition.report.isFailing ? ": " + partition.report.lastError : ""
        let letter = try message(oldest, in: queue).asDeadLetter(
            reason: "an operator has skipped the message" + cause)
        let letters = ManagedQueue(stored.record.deadLetterQueue, channel)
        guard try letters.appendBeyondLimits([letter], until: deadline) == [true] else {
            throw QueueError(
                .conflict,
                "there is no room for a dead letter; raise limits.queuedBytes or the tenant's quota"
            )
        }
        try queue.propose(.acknowledge([oldest], of: queue.session, seen.ownerEpoch))
        guard try queue.progress()?.oldestSequence != oldest else { throw .lost }
        // The owner still has the message in memory, so it must attach again.
        queue.detach(seen.ownerEpoch)
        while EventLoop.clock < deadline, try queue.summary().ownerEpoch == seen.ownerEpoch {
            ThreadPause.wait(for: ManagementLimits.waitSlice)
        }
    }

    private func message(_ sequence: UInt64, in queue: ManagedQueue) throws(QueueError)
        -> SinkMessage
    {
        do {
            try channel.require(.budgets, for: "skips of large messages")
        } catch {
            guard let preview = try queue.peek(from: sequence, limit: 1).previews.first,
                preview.payload.count == preview.payloadBytes
            else { throw error }
            return SinkMessage(preview)
        }
        guard let entry = try queue.read(from: sequence, limit: 1).entries.first,
            entry.sequence == sequence
        else { throw .lost }
        return entry.message
    }
}
