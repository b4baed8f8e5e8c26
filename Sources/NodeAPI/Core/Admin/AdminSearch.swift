import Base
import Inbox
import MQTT

/// The conditions of a search for sessions, in addition to the client ID prefix and the presence in
/// `AdminList`. All of them apply.
package struct AdminSearch: Equatable, Sendable, WireRecord {
    private static let fingerprintBytes = 32

    /// Whether `AdminList.pattern` is a whole client ID instead of a prefix.
    package var isExactID = false
    package var user: [UInt8]?
    /// The network from which the client is connected. Only workers know addresses, so with this
    /// condition `connectedSessions` also lists persistent sessions, by ID and connection only.
    package var network: IPNetwork?
    /// The client is connected with a certificate that ends before this time. Only workers know
    /// that too.
    package var certificateEnd: WallTime?
    /// The SHA-256 of the client's certificate, or empty. See `searchesByCertificate`.
    package var certificate: [UInt8] = []
    /// The node to which the client is connected.
    package var node: NodeID?
    /// Whether the page includes the selected subscriptions of each session.
    package var listsSubscriptions = false
    /// The session must have at least one of the selected subscriptions.
    package private(set) var selector: SubscriptionSelector?

    package init() {}

    /// Whether it has a condition that no range can check.
    package var needsConnection: Bool {
        network != nil || certificateEnd != nil || !certificate.isEmpty
    }

    /// Requires any subscription.
    package mutating func requireSubscription() { selector = .all }

    /// Requires a subscription with exactly this filter. Returns false if the filter is invalid.
    package mutating func requireSubscription(filter: [UInt8]) -> Bool {
        let isValid = filter.withRawSpan {
            (try? TopicFilter.parse($0, ByteRange(whole: $0), .protocolLimits)) != nil
        }
        if isValid { selector = .filter(filter) }
        return isValid
    }

    /// Requires a subscription that matches this topic. Returns false if the topic is invalid.
    package mutating func requireSubscription(topic: [UInt8]) -> Bool {
        let isValid = topic.withRawSpan {
            (try? TopicName.check($0, ByteRange(whole: $0), .protocolLimits)) != nil
        }
        if isValid { selector = .topic(topic) }
        return isValid
    }

    package static var blank: Self { Self() }

    package mutating func code(_ wire: inout Wire) {
        let flags = wire.flags(atMost: 7)
        wire.flag(&isExactID, flags[1])
        wire.field(&certificateEnd, flags[2])
        if wire.has(flags[4], if: !certificate.isEmpty) {
            wire.bytes16(&certificate)
            wire.require(certificate.count == Self.fingerprintBytes)
        }
        wire.bytes16(&user)
        wire.network(&network)
        wire.field(&node)
        wire.field(&listsSubscriptions)
        wire.optional(&selector, blank: .all) { wire, selector in
            var (kind, text) = selector.fields
            wire.field(&kind)
            wire.bytes16(&text)
            selector = wire.require(SubscriptionSelector(kind: kind, text: text), or: .all)
        }
    }
}

extension AdminList {
    /// The conditions that an inbox range can check, which are all but those of a connection.
    package var criteria: SessionCriteria {
        var criteria = SessionCriteria()
        criteria.clientID = pattern
        criteria.isExactID = search.isExactID
        criteria.user = search.user
        criteria.isOnline = presence == .any ? nil : presence == .online
        criteria.node = search.node
        criteria.selector = search.selector
        criteria.listsSubscriptions = search.listsSubscriptions
        return criteria
    }
}
