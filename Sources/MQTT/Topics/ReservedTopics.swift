/// The topic names that belong to the broker. Other names that begin with `$` are ordinary topics.
@usableFromInline
package enum ReservedTopics {
    /// The prefix of the topic on which mosquitto bridges report their connection state:
    /// `<prefix><client id>/state`.
    @usableFromInline static let bridgePrefix = Array("$SYS/broker/connection/".utf8)
    @usableFromInline static let roots = ["$SYS", "$share", "$oshare"].map { Array($0.utf8) }

    /// Whether the first level of a topic name is `$SYS`, `$share` or `$oshare`.
    @inlinable
    package static func contains(_ topic: some Collection<UInt8>) -> Bool {
        guard topic.first == UInt8(ascii: "$") else { return false }
        let root = topic.prefix { $0 != UInt8(ascii: "/") }
        return roots.contains { $0.elementsEqual(root) }
    }

    /// Whether a client is forbidden to publish to a topic, whatever its access rules say.
    @inlinable
    package static func forbids(
        _ topic: some Collection<UInt8>, clientID: some Collection<UInt8>
    ) -> Bool {
        topic.first == UInt8(ascii: "$") && forbidsDollarTopic(topic, clientID: clientID)
    }

    @inlinable @inline(never)
    static func forbidsDollarTopic(
        _ topic: some Collection<UInt8>, clientID: some Collection<UInt8>
    ) -> Bool {
        contains(topic) && !topic.elementsEqual(bridgePrefix + clientID + "/state".utf8)
    }

    /// Returns whether only the broker publishes to a topic. Such topics do not count towards any
    /// quota.
    @inlinable
    package static func isBrokerStatistic(_ topic: some Collection<UInt8>) -> Bool {
        topic.first == UInt8(ascii: "$") && isStatisticUnderSys(topic)
    }

    @inlinable @inline(never)
    static func isStatisticUnderSys(_ topic: some Collection<UInt8>) -> Bool {
        topic.starts(with: "$SYS/".utf8) && !topic.starts(with: bridgePrefix)
    }
}
