/// What a stored session's queue holds as its owner knows it, about: replays of retained
/// messages take half of the queue, so that live ones find room.
///
/// ```
///  found by the connection, replayed, or pushed live    one more
///  gone from the queue, finished or not                 one less
///  replayed, but the queue was full                     stays until others have gone
/// ```
package struct QueueDepthEstimate {
    package private(set) var messages: Int
    package private(set) var bytes: Int
    /// Of `messages`, replayed ones that found no room.
    private var refused = 0

    package init(messages: Int, bytes: Int) {
        self.messages = messages
        self.bytes = bytes
    }

    package mutating func add(_ size: Int) {
        messages += 1
        bytes += size
    }

    /// The inbox has taken messages from the queue that the client had finished.
    package mutating func finish(_ finished: FinishedEntries) {
        bytes -= finished.bytes
        let paid = min(refused, finished.messages)
        refused -= paid
        messages -= finished.messages + paid
        settle()
    }

    /// Entries have gone from the queue unseen.
    package mutating func forget(_ count: Int) {
        bytes -= messages == 0 ? 0 : bytes / messages * min(count, messages)
        messages -= count
        settle()
    }

    /// A replayed message did not get into the queue. If that is full, the next has a chance when
    /// the client has finished some, `rest` after the first: all would be lost if each made room
    /// for another at once.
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

    /// If nothing is left that the client could finish, nothing is owed.
    private mutating func settle() {
        bytes = max(bytes, 0)
        guard messages <= refused else { return }
        self = QueueDepthEstimate(messages: 0, bytes: 0)
    }
}

/// Entries of a queue that the client has finished and the inbox has not heard of yet.
package struct FinishedEntries {
    package var messages = 0
    package var bytes = 0

    package init(messages: Int = 0, bytes: Int = 0) {
        self.messages = messages
        self.bytes = bytes
    }
}
