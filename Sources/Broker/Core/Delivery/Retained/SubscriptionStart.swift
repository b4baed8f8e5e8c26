import Base
import MQTT

/// When a new subscription began. Messages that were published earlier are not owed to it, so they
/// are skipped once it has been sent a newer retained message of their topic.
package struct SubscriptionStart: Equatable {
    /// In message time.
    let time: WallTime
    /// See `tag(of:_:)`.
    let filterTag: UInt32

    /// For a subscription that the session already had. No message precedes it.
    package static var unknown: SubscriptionStart { SubscriptionStart(time: .zero, filterTag: 0) }

    package init(time: WallTime, filterTag: UInt32) {
        self.time = time
        self.filterTag = filterTag
    }

    /// Identifies a filter, with its prefix. It is never 0.
    static func tag(of filter: [UInt8], _ hash: TableHash) -> UInt32 {
        UInt32(truncatingIfNeeded: filter.withUnsafeBytes { hash.hash($0) }) | 1
    }

    /// Whether none of the session's other subscriptions is owed the topic's messages.
    func isAlone(among filters: [[UInt8]], for topic: [UInt8], _ hash: TableHash) -> Bool {
        let matching = filters.filter { filter in
            (SharedName(filter)?.filter ?? filter).withUnsafeBytes { inner in
                topic.withUnsafeBytes { TopicMatch.matches(filter: inner, topic: $0) }
            }
        }
        return matching.count == 1 && Self.tag(of: matching[0], hash) == filterTag
    }
}
