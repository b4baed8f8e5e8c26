import Base
import Inbox

/// One reader of a stream, and how far behind it is.
package struct StreamReaderStatus: Sendable {
    /// The type of reader.
    package enum Kind: String, Sendable {
        case cleanSession, persistentSession, sink
    }

    package let kind: Kind
    package let stream: String
    /// The client ID, or the name of the sink.
    package let name: String
    package let filter: String
    package let isConnected: Bool
    /// The matching messages that are still to be delivered. Nil if that is unknown.
    package var backlog: UInt64?
    /// The messages of the stream after its position. Nil if a partition is unavailable.
    package var lag: UInt64?
    /// When the oldest unread match was published.
    package var oldestAt: WallTime?
    /// Its next offset in each partition; the largest number for one that it does not read.
    package var offsets: [UInt64] = []
    /// Whether unread messages are already gone.
    package var hasGap = false
    /// Whether its position is in a stream that was deleted.
    package var isStreamDeleted = false

    /// Rises as the reader passes messages, whether they match or not.
    package var progress: UInt64 { offsets.filter { $0 != .max }.reduce(0, &+) }

    /// `queued` are the messages that have left the stream and wait in the reader's queue.
    mutating func set(_ unread: StreamBacklog?, queued: UInt64) {
        backlog = unread?.messages.map { $0 + queued }
        lag = unread?.lag
        oldestAt = unread?.oldestAt
        hasGap = unread?.hasGap == true
    }
}
