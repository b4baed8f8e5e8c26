import Base
import MQTT

extension Session {
    /// Whether the session takes a message that was routed to it. A node without a route lease may
    /// not know of an UNSUBSCRIBE, so its messages are compared with the subscriptions.
    @inline(__always)
    func wants(_ head: InsertMessageHead) -> Bool {
        head.terms?.hasStaleRoutes != true || kind == .group || isSubscribed(to: head)
    }

    @inline(never)
    private func isSubscribed(to head: InsertMessageHead) -> Bool {
        guard let topic = head.topic else { return false }
        if let pages = bytes.pages {
            return pages.hasMatch(for: topic, after: []) || pages.hasOrderedGroup(for: topic)
        }
        var isFound = false
        bytes.forEachSubscription { subscription in
            // The filter of an ordered group's member follows `$oshare/NAME/`.
            var filter = subscription.filter[...]
            if filter.starts(with: "$oshare/".utf8) {
                filter = filter.dropFirst(8).drop { $0 != UInt8(ascii: "/") }.dropFirst()
            }
            isFound = filter.withUnsafeBytes { TopicMatch.matches(filter: $0, topic: topic) }
            return !isFound
        }
        return isFound
    }
}

extension SubscriptionPages {
    /// Whether a filter that follows some `$oshare/NAME/` matches the topic.
    fileprivate func hasOrderedGroup(for topic: UnsafeRawBufferPointer) -> Bool {
        let (share, slash) = (Array("$oshare/".utf8), UInt8(ascii: "/"))
        var start = share
        while let filter = firstFilter(from: start), filter.starts(with: share),
            let end = filter[share.count...].firstIndex(of: slash)
        {
            start = Array(filter[...end])
            if hasMatch(for: topic, after: start) { return true }
            start[end] += 1
        }
        return false
    }
}
