import Base
import Inbox
import MQTT

/// The conditions of a search for sessions, in addition to the client ID prefix and the presence in
/// `AdminList`. All of them apply.
package struct AdminSearch: Equatable, Sendable {
    /// Whether `AdminList.pattern` is a whole client ID instead of a prefix.
    package var isExactID = false
    package var user: [UInt8]?
    /// The network from which the client is connected. Only workers know addresses, so with this
    /// condition `connectedSessions` also lists persistent sessions, by ID and connection only.
    package var network: IPNetwork?
    /// The node to which the client is connected.
    package var node: NodeID?
    /// Whether the page includes the selected subscriptions of each session.
    package var listsSubscriptions = false
    /// The session must have at least one of the selected subscriptions.
    package private(set) var selector: SubscriptionSelector?

    package init() {}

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

    func encode(into writer: inout ByteWriter) {
        writer.append(flag: isExactID)
        writer.append(optional: user) { $0.append(lengthPrefixed16: $1) }
        writer.append(optional: network) { $0.append(text: $1.description) }
        writer.append(optional: node) { $0.append(bigEndian: $1.rawValue) }
        writer.append(flag: listsSubscriptions)
        writer.append(optional: selector) {
            $0.append($1.fields.kind)
            $0.append(lengthPrefixed16: $1.fields.text)
        }
    }

    init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        isExactID = try reader.flag(bytes)
        if try reader.flag(bytes) { user = try reader.bytes16(bytes) }
        if try reader.flag(bytes) {
            network = IPNetwork(try reader.text(bytes))
            if network == nil { throw ByteShortage() }
        }
        if try reader.flag(bytes) { node = NodeID(try reader.readUInt64(bytes)) }
        listsSubscriptions = try reader.flag(bytes)
        if try reader.flag(bytes) {
            selector = SubscriptionSelector(
                kind: try reader.readUInt8(bytes), text: try reader.bytes16(bytes))
            if selector == nil { throw ByteShortage() }
        }
    }
}

extension AdminList {
    /// The conditions that an inbox range can check, which are all but the network.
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
