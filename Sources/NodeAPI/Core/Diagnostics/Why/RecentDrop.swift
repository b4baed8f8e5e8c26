import Base
import Policy

/// The messages that one worker has dropped for one client and reason.
package struct RecentDrop: Equatable, Sendable, WireRecord {
    package private(set) var reason: DropReason
    /// Set and encoded only in the response to a `HistoryQuery`.
    package var tenant = ""
    package var count = 0
    /// Milliseconds since 1970.
    package var firstAt: UInt64
    package var lastAt: UInt64
    /// Whether `clientID` names the receiver of the messages, and not their publisher.
    package var isOfSubscriber = false
    /// A client ID or the filter of a shared group. Empty if the client is not known.
    package var clientID = ""
    /// The topic of one of the messages, or empty.
    package var topic = ""
    package var hasOtherTopics = false
    /// Whether some of the messages had the topic of the query, or may have had it.
    package var mayConcernTopic = false
    /// The cause of the newest sample, with the options that control it.
    package var cause = ""

    package init(_ reason: DropReason, at milliseconds: UInt64) {
        self.reason = reason
        firstAt = milliseconds
        lastAt = milliseconds
    }

    /// The order in which drops are chosen if there are too many to show.
    package func isMoreRelevant(than other: RecentDrop) -> Bool {
        guard mayConcernTopic == other.mayConcernTopic else { return mayConcernTopic }
        return (other.lastAt, reason.rawValue, clientID, topic, count)
            < (lastAt, other.reason.rawValue, other.clientID, other.topic, other.count)
    }

    package static var blank: Self { Self(.overflow, at: 0) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&reason)
        wire.field(&count)
        wire.field(&firstAt)
        wire.field(&lastAt)
        wire.field(&isOfSubscriber)
        wire.field(&hasOtherTopics)
        wire.field(&mayConcernTopic)
        wire.field(&clientID)
        wire.field(&topic)
        wire.field(&cause)
    }
}
