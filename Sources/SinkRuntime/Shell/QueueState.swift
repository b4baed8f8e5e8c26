import Base
import Inbox
import NodeAPI
import Queues

/// What the range of a sink's queue says about it.
package struct QueueState: Sendable {
    /// Nil if the range did not respond.
    let summary: SessionSummary?
    /// When the oldest message was published, if it was read.
    private var oldestAt: WallTime?

    package var messages: Int { Int(summary?.queuedMessages ?? 0) }
    package var bytes: Int { Int(clamping: summary?.queuedBytes ?? 0) }

    package func ageSeconds(at now: WallTime) -> Int {
        Int((now.milliseconds - min(oldestAt ?? now, now).milliseconds) / 1_000)
    }

    /// Whether a message of this size exceeds the queue's own limit.
    package func isFull(adding size: Int) -> Bool {
        guard let limit = summary?.limits.bytesMax, limit > 0 else { return false }
        return bytes + size > limit
    }

    /// Queries all queues. `needsAge` selects, by index, those whose oldest message is read.
    static func read(_ names: [AdminSessionName], _ channel: NodeChannel, needsAge: (Int) -> Bool)
        -> [QueueState]
    {
        let queues = names.map { ManagedQueue($0, channel) }
        var states = channel.wait(for: queues.map { $0.send(.show($0.session)) }).map { response in
            QueueState(summary: response?.bytes.map { .decode($0) ?? SessionSummary() })
        }
        let peeks = queues.enumerated().map { index, queue in
            states[index].messages > 0 && needsAge(index)
                ? queue.send(.peek(queue.session, from: 0, limit: 1)) : nil
        }
        for (index, response) in channel.wait(for: peeks).enumerated() {
            let oldest = response?.bytes.flatMap(PeekResponse.decode)?.messages.first
            states[index].oldestAt = oldest.map { WallTime(milliseconds: $0.publishedAt) }
        }
        return states
    }
}
