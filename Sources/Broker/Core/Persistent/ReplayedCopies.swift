/// Retained messages on their way through a stored session's queue because it subscribed, by topic.
///
/// A newer message of the topic may enter the queue before the copy of the retained one does: then
/// the copy is not sent, so that the client ends with what holds.
///
/// ```
///  page read: version 4 ---- copy proposed ----------------> queue: [5 live] [4 copy]
///           version 5 retained ---- live copy proposed ---->
/// ```
/// Owned by the connection's `StoredState`; about as many topics as its `replayDebt`. Copies that
/// the inbox has dropped are counted until nothing is owed.
package struct ReplayedCopies {
    /// Copies of one topic.
    private struct Topic {
        /// The newest that was replayed.
        var version: UInt64
        /// The newest that came live since; 0 for none.
        var live: UInt64 = 0
        /// Those in the queue, or on their way to it.
        var copies = 0
        /// How many of them were read before that version.
        var older = 0
        /// One of that version has been sent.
        var isSent = false
    }

    private var topics: [UInt64: Topic] = [:]

    package init() {}

    package var isEmpty: Bool { topics.isEmpty }

    /// A copy is on its way into the queue; `topic` is the topic's hash.
    package mutating func begin(_ topic: UInt64, version: UInt64) {
        var known = topics[topic] ?? Topic(version: version)
        if version > known.version {
            known.version = version
            known.older = known.copies
            known.isSent = false
        }
        known.copies += 1
        topics[topic] = known
    }

    /// A retained message has been sent live.
    package mutating func recordLive(_ topic: UInt64, version: UInt64) {
        guard let known = topics[topic] else { return }
        topics[topic]?.live = max(known.live, version)
    }

    /// Whether copies of a topic are on their way and none has been sent: the same message, if it
    /// comes live before them, is no repeat. They are, then, or are overtaken by a newer one.
    package func isAwaited(_ topic: UInt64) -> Bool { topics[topic].map { !$0.isSent } ?? false }

    /// A copy is to be sent; returns whether the message, or a newer one, has come live.
    package mutating func end(_ topic: UInt64) -> Bool {
        guard let known = topics[topic] else { return false }
        let isOvertaken = known.live >= known.version
        if known.copies == 1 {
            topics[topic] = nil
        } else {
            topics[topic]?.copies -= 1
            if known.older > 0 {
                topics[topic]?.older -= 1
            } else if !isOvertaken {
                topics[topic]?.isSent = true
            }
        }
        return isOvertaken
    }

    /// A copy did not get into the queue.
    package mutating func cancel(_ topic: UInt64) {
        guard let known = topics[topic] else { return }
        if known.copies == 1 {
            topics[topic] = nil
        } else {
            topics[topic]?.copies -= 1
        }
    }
}
