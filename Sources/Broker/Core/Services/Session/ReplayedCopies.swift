/// Tracks, by topic, the retained messages that are being replayed through a persistent session's
/// queue after a SUBSCRIBE.
///
/// A newer message on the topic may enter the queue before the replayed copy does. The copy is then
/// not sent, so that the client ends up with the latest value.
///
/// ```
///   page read: version 4 ---- copy proposed ----------------> queue: [5 live] [4 copy]
///            version 5 retained ---- live copy proposed ---->
/// ```
/// Owned by the connection's `StoredState`. It holds about as many topics as that state's queue
/// depth estimate has messages. Copies that the inbox has dropped stay counted until the estimate
/// reaches zero.
package struct ReplayedCopies {
    /// The replayed copies of one topic.
    private struct Topic {
        /// The newest version that was replayed.
        var version: UInt64
        /// The newest version delivered live since then; 0 if none.
        var live: UInt64 = 0
        /// The number of copies that are in the queue or being inserted.
        var copies = 0
        /// How many of those copies are older than `version`.
        var older = 0
        /// Whether a copy of `version` has been sent.
        var isSent = false
    }

    private var topics: [UInt64: Topic] = [:]

    package init() {}

    package var isEmpty: Bool { topics.isEmpty }

    func contains(_ topic: UInt64) -> Bool { topics[topic] != nil }

    /// Records that a copy is being inserted into the queue. `topic` is the topic's hash.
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

    /// Records that a retained message has been delivered live.
    package mutating func recordLive(_ topic: UInt64, version: UInt64) {
        guard let known = topics[topic] else { return }
        topics[topic]?.live = max(known.live, version)
    }

    /// Whether copies of a topic are pending and none has been sent. If the same message then
    /// arrives live before them, it is not a duplicate. The copies are the duplicates, or are
    /// superseded by a newer message.
    package func isAwaited(_ topic: UInt64) -> Bool { topics[topic].map { !$0.isSent } ?? false }

    /// Called when a copy is about to be sent. Returns whether the same or a newer message has
    /// already been delivered live.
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

    /// Records that a copy was not queued.
    package mutating func cancel(_ topic: UInt64) {
        guard let known = topics[topic] else { return }
        if known.copies == 1 {
            topics[topic] = nil
        } else {
            topics[topic]?.copies -= 1
        }
    }
}
