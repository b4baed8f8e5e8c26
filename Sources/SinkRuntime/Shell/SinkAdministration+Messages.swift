import Base
import EventLoops
import Inbox
import MQTT
import Policy
import Sinks

/// A message that could not be delivered, with only the start of its payload.
package struct DeadLetter: Sendable {
    package let message: SinkMessage
    package let reason: String
    /// The size of the whole payload.
    package let payloadBytes: Int
}

/// Dead letters, and the message at which a partition is stuck.
extension SinkAdministration {
    /// Returns one page, oldest first, and the position of the next; 0 after the last.
    package func deadLetters(of record: StoredConnector, from first: UInt64, limit: Int)
        throws(SinkError) -> (letters: [DeadLetter], next: UInt64)
    {
        let queue = SinkQueue(record.deadLetterQueue, channel)
        let bytes = try queue.query(.peek(queue.session, from: first, limit: UInt32(limit)))
        if InboxResult.status(of: bytes) == .noSession { return ([], 0) }
        guard let page = PeekResponse.decode(bytes) else { throw SinkError(.refused(.busy)) }
        let letters = page.messages.map { preview in
            var message = SinkMessage(topic: preview.topic, payload: preview.payload)
            (message.clientID, message.properties) = (preview.publisher, preview.properties)
            message.time = WallTime(milliseconds: preview.publishedAt)
            let reason = message.removeReason()
            return DeadLetter(
                message: message, reason: reason, payloadBytes: Int(preview.payloadBytes))
        }
        return (letters, page.next)
    }

    /// Returns the number of letters.
    package func purgeDeadLetters(of record: StoredConnector) throws(SinkError) -> Int {
        let count = try SinkQueue(record.deadLetterQueue, channel).summary().queuedMessages
        try SinkQueue.remove([record.deadLetterQueue], channel)
        return Int(count)
    }

    /// Moves up to `limit` of the oldest dead letters to the end of the sink's queues. `remaining`
    /// counts those of them for which there was no time.
    package func replayDeadLetters(of record: StoredConnector, limit: Int) throws(SinkError)
        -> (replayed: Int, remaining: Int)
    {
        guard try ConnectorDefinition(record).sink?.isTwoWay == false else {
            throw SinkError(
                .conflict,
                "the dead letters of a two-way bridge come from both directions, and cannot be "
                    + "replayed; publish them again")
        }
        let queue = SinkQueue(record.deadLetterQueue, channel)
        let seen = try queue.summary()
        // Letters that return during the replay are not replayed again.
        let wanted = min(limit, Int(seen.queuedMessages))
        guard wanted > 0 else { return (0, 0) }
        let epoch = try queue.attach(after: seen, limits: seen.limits).epoch
        defer { queue.detach(epoch) }
        let reader = QueueReader(
            queue, epoch, window: (SinkLimits.writeMessages, SinkLimits.writeBytes))
        var count = 0
        while count < wanted, EventLoop.clock < deadline, !channel.isClosed {
            let signals = channel.wakeup.count
            count += try replayPage(reader, to: record, limit: wanted - count)
            channel.wakeup.wait(after: signals, until: min(reader.deadline, deadline))
        }
        return (count, wanted - count)
    }

    private func replayPage(_ reader: QueueReader, to record: StoredConnector, limit: Int)
        throws(SinkError) -> Int
    {
        var (messages, receipts) = ([SinkMessage](), [QueueReceipt]())
        try reader.read { letter, receipt in
            guard messages.count < limit else { return }
            messages.append(letter)
            messages[messages.count - 1].removeReason()
            receipts.append(receipt)
        }
        let isDone = try SinkQueue.append(messages, to: record, channel)
        reader.finish(zip(receipts, isDone).filter(\.1).map(\.0))
        try reader.flush()
        guard !isDone.contains(false) else {
            throw SinkError(
                .conflict, "\(record.subject) is full; replay the rest when it has room")
        }
        return messages.count
    }

    /// Discards the oldest message of a partition that is paused or failing.
    package func skip(_ stored: Versioned<StoredConnector>, partition number: Int) throws(SinkError)
    {
        let partition = try status(of: [stored])[0].partitions[number]
        let queue = SinkQueue(stored.record.queues[number], channel)
        guard partition.report.isFailing || partition.report.state == .paused,
            let seen = partition.queue.summary, let oldest = try queue.progress()?.oldestSequence,
            oldest != .max
        else {
            throw SinkError(
                .conflict,
                "partition \(number) of \(stored.record.subject) is not stuck at a message: it is "
                    + "\(partition.report.state), and has \(partition.queue.messages) queued")
        }
        try queue.propose(.acknowledge([oldest], of: queue.session, seen.ownerEpoch))
        guard try queue.progress()?.oldestSequence != oldest else { throw .lost }
        queue.countDropped(1, .receiverRefused, "an operator has skipped the message")
        // The owner still has the message in memory, so it must attach again.
        queue.detach(seen.ownerEpoch)
        while EventLoop.clock < deadline, try queue.summary().ownerEpoch == seen.ownerEpoch {
            ThreadPause.wait(for: SinkLimits.waitSlice)
        }
    }
}
