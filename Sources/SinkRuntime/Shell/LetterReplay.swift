import Base
import Inbox
import Policy
import Queues
import Sinks

/// Takes dead letters out of their queue, for one request of an operator.
///
/// A letter is removed only after its message is stored elsewhere. One that stays moves to the end
/// of the queue, because only the start of a long queue can be acknowledged.
struct LetterReplay {
    private typealias Entry = (message: SinkMessage, receipt: QueueReceipt)

    /// Stores the messages of letters elsewhere, and returns the failure of each.
    typealias Resend = ([DeadLetter]) throws(QueueError) -> [ConnectorFailure?]

    let queue: ManagedQueue
    let deadline: Instant
    let resend: Resend

    /// Replays up to `limit` of the oldest letters.
    func replay(limit: Int) throws(QueueError) -> ReplayCounts {
        // Letters that return during the replay are not replayed again.
        var counts = ReplayCounts(remaining: min(limit, Int(try queue.summary().queuedMessages)))
        guard counts.remaining > 0 else { return counts }
        try read { entries, reader throws(QueueError) in
            let page = Array(entries.prefix(counts.remaining))
            let results = Array(zip(page, try resend(page.map { DeadLetter($0.message) })))
            let done = results.filter { $1 == nil }
            let kept = results.filter { $1?.kind == .message }
            reader.finish(done.map(\.0.receipt))
            try reader.flush()
            try moveToEnd(kept.map(\.0), reader)
            for case (_, let failure?) in results where failure.kind != .message {
                throw QueueError(.conflict, failure.reason)
            }
            counts.replayed += done.count
            counts.kept += kept.count
            counts.remaining -= page.count
            return counts.remaining == 0
        }
        return counts
    }

    /// Removes one letter, after a replay of its message if `replays` is set.
    func remove(_ letter: DeadLetter, replays: Bool) throws(QueueError) {
        var isRemoved = false
        var left = Int(try queue.summary().queuedMessages)
        try read { entries, reader throws(QueueError) in
            guard let own = entries.first(where: { DeadLetter($0.message).id == letter.id }) else {
                try moveToEnd(entries, reader)
                left -= entries.count
                return left <= 0
            }
            if replays, let failure = try resend([letter])[0] {
                throw QueueError(.conflict, failure.reason)
            }
            reader.finish([own.receipt])
            try reader.flush()
            isRemoved = true
            return true
        }
        guard isRemoved else {
            throw QueueError(.unavailable, "the letter was not reached in time; retry")
        }
    }

    /// Passes pages to `body` until it returns true or the time is over.
    private func read(_ body: ([Entry], QueueReader) throws(QueueError) -> Bool) throws(QueueError)
    {
        let epoch = try attach()
        let channel = queue.channel
        defer { queue.detach(epoch) }
        let reader = QueueReader(
            queue, epoch, window: (ManagementLimits.writeMessages, ManagementLimits.writeBytes))
        while queue.channel.now < deadline, !channel.isClosed {
            let signals = channel.wakeup.count
            var entries: [Entry] = []
            try reader.read { entries.append(($0, $1)) }
            if !entries.isEmpty, try body(entries, reader) { return }
            channel.wakeup.wait(after: signals, until: min(reader.deadline, deadline))
        }
    }

    /// Waits for another request that is making progress. Replacing it would repeat its letters.
    private func attach() throws(QueueError) -> OwnerEpoch {
        var last = (oldest: UInt64?.none, at: queue.channel.now)
        while queue.channel.now < deadline {
            let seen = try queue.summary()
            let oldest = try queue.progress()?.oldestSequence
            if oldest != last.oldest { last = (oldest, queue.channel.now) }
            if !seen.isAttached || queue.channel.now - last.at > ManagementLimits.requestTime,
                let attachment = try? queue.attach(after: seen, limits: seen.limits)
            {
                return attachment.epoch
            }
            queue.channel.runtime.wait(for: ManagementLimits.waitSlice)
        }
        throw QueueError(.conflict, "another request works on the dead letters; retry")
    }

    private func moveToEnd(_ entries: [Entry], _ reader: QueueReader) throws(QueueError) {
        guard !entries.isEmpty else { return }
        let isDone = try queue.appendBeyondLimits(entries.map(\.message), until: deadline)
        reader.finish(zip(entries, isDone).filter(\.1).map(\.0.receipt))
        try reader.flush()
        if isDone.contains(false) {
            throw QueueError(.conflict, "there is no room to move a dead letter; retry")
        }
    }
}

/// What a replay has done with the dead letters.
package struct ReplayCounts: Sendable {
    package var replayed = 0
    /// Received messages that still cannot be published, and those that `where` now excludes.
    package var kept = 0
    /// Those for which there was no time.
    package var remaining = 0
}
