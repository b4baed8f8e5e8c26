/// The owner's estimate of the depth of a persistent session's queue. It limits retained-message
/// replays to half of the queue, so that live messages still find room.
///
/// ```
///   in the queue at connect, replayed, or pushed live    counts up
///   removed from the queue, completed or not             counts down
///   replayed, but the queue was full                     counted until others are removed
/// ```
package struct QueueDepthEstimate {
    package private(set) var messages: Int
    package private(set) var bytes: Int
    /// How many of `messages` are replayed messages that were rejected by a full queue.
    private var refused = 0

    package init(messages: Int, bytes: Int) {
        self.messages = messages
        self.bytes = bytes
    }

    package mutating func add(_ size: Int) {
        messages += 1
        bytes += size
    }

    /// Records that the inbox has removed messages that the client had completed.
    package mutating func finish(_ finished: FinishedEntries) {
        bytes -= finished.bytes
        let paid = min(refused, finished.messages)
        refused -= paid
        messages -= finished.messages + paid
        settle()
    }

    /// Records that `count` entries were removed from the queue without being delivered.
    package mutating func forget(_ count: Int) {
        bytes -= messages == 0 ? 0 : bytes / messages * min(count, messages)
        messages -= count
        settle()
    }

    /// Records that a replayed message was not queued. If the queue was full, the message stays
    /// counted, so the next replay waits until the client has completed some messages (`rest` of
    /// them after the first rejection). If each rejection made room for another replay at once, all
    /// of them would be lost.
    package mutating func refuse(_ size: Int, isFull: Bool, rest: Int = 1) {
        bytes -= size
        if isFull {
            let more = refused == 0 ? max(rest, 1) : 1
            refused += more
            messages += more - 1
        } else {
            messages -= 1
        }
        settle()
    }

    /// Resets the estimate to zero if no message is left that the client could complete.
    private mutating func settle() {
        bytes = max(bytes, 0)
        guard messages <= refused else { return }
        self = QueueDepthEstimate(messages: 0, bytes: 0)
    }
}

/// Queue entries that the client has completed but that have not been reported to the inbox yet.
package struct FinishedEntries {
    package var messages = 0
    package var bytes = 0

    package init(messages: Int = 0, bytes: Int = 0) {
        self.messages = messages
        self.bytes = bytes
    }
}
