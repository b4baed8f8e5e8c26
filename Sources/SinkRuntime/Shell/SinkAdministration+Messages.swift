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
    /// counts those of them for which there was no time. Those that a two-way bridge has received
    /// move to the end of the dead letters instead.
    package func replayDeadLetters(of record: StoredConnector, limit: Int) throws(SinkError)
        -> (replayed: Int, remaining: Int)
    {
        let queue = SinkQueue(record.deadLetterQueue, channel)
        let seen = try queue.summary()
        // Letters that return during the replay are not replayed again.
        let wanted = min(limit, Int(seen.queuedMessages))
        guard wanted > 0 else { return (0, 0) }
        let epoch = try queue.attach(after: seen, limits: seen.limits).epoch
        defer { queue.detach(epoch) }
        let limits = try ConnectorDefinition(record).deadLetterLimits
        try queue.configure([], limits, as: epoch)
        let reader = QueueReader(
            queue, epoch, window: (SinkLimits.writeMessages, SinkLimits.writeBytes))
        var (count, replayed) = (0, 0)
        while count < wanted, EventLoop.clock < deadline, !channel.isClosed {
            let signals = channel.wakeup.count
            let page = try replayPage(reader, to: record, limit: wanted - count)
            (count, replayed) = (count + page.read, replayed + page.replayed)
            channel.wakeup.wait(after: signals, until: min(reader.deadline, deadline))
        }
        return (replayed, wanted - count)
    }

    private func replayPage(_ reader: QueueReader, to record: StoredConnector, limit: Int)
        throws(SinkError) -> (read: Int, replayed: Int)
    {
        typealias Entries = [(message: SinkMessage, receipt: QueueReceipt)]
        var (outbound, inbound) = (Entries(), Entries())
        try reader.read { letter, receipt in
            guard outbound.count + inbound.count < limit else { return }
            if letter.clientID == record.inboundPublisher {
                return inbound.append((letter, receipt))
            }
            outbound.append((letter, receipt))
            outbound[outbound.count - 1].message.removeReason()
        }
        func finish(_ entries: Entries, _ isDone: [Bool], orElse problem: String) throws(SinkError)
        {
            reader.finish(zip(entries, isDone).filter(\.1).map(\.0.receipt))
            try reader.flush()
            if isDone.contains(false) { throw SinkError(.conflict, problem) }
        }
        try finish(
            outbound, SinkQueue.append(outbound.map(\.message), to: record, channel),
            orElse: "\(record.subject) is full; replay the rest when it has room")
        if !inbound.isEmpty {
            try finish(
                inbound, reader.queue.append(inbound.map(\.message)),
                orElse: "the dead letters are full; raise deadLetters.queueBytes, and replay again")
        }
        return (outbound.count + inbound.count, outbound.count)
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
