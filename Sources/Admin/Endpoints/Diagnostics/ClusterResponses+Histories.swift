import Base
import JSONCoding
import NodeAPI
import Policy

/// Drops and refused connections in a response. Nothing that looks like a credential is shown.
extension ClusterResponses {
    /// Newest first.
    var refusals: [(refusal: RecentRefusal, node: NodeID)] {
        var all: [(refusal: RecentRefusal, node: NodeID)] = []
        for case (let node, .refusals(let found)) in outcomes { all += found.map { ($0, node) } }
        return all.sorted { $0.refusal.lastAt > $1.refusal.lastAt }
    }

    /// Newest first.
    var drops: [(drop: RecentDrop, node: NodeID)] {
        var all: [(drop: RecentDrop, node: NodeID)] = []
        for case (let node, .drops(let found)) in outcomes { all += found.map { ($0, node) } }
        for case (let node, .recentDrops(let found)) in outcomes { all += found.map { ($0, node) } }
        return all.sorted { $0.drop.lastAt > $1.drop.lastAt }
    }

    func item(_ refusal: RecentRefusal, of node: NodeID) -> JSONValue {
        item(
            of: node,
            [
                "tenant": .text(refusal.shownTenant),
                "clientID": .nonEmpty(CredentialMask.apply(to: refusal.clientID)),
                "user": .nonEmpty(refusal.shownUser), "peer": .text(refusal.peer),
                "listener": .text(refusal.listener), "event": .text(refusal.event),
                "reason": .text(refusal.shownReason), "count": .integer(refusal.count),
                "firstAt": .number(refusal.firstAt), "lastAt": .number(refusal.lastAt),
            ])
    }

    func item(_ drop: RecentDrop, of node: NodeID) -> JSONValue {
        let clientID = CredentialMask.apply(to: drop.clientID)
        let topic = CredentialMask.apply(to: drop.topic)
        var words = [drop.count == 1 ? "1 message" : "\(drop.count) messages"]
        if !topic.isEmpty { words.append("on '\(topic)'") }
        if drop.hasOtherTopics { words.append("and other topics") }
        if !clientID.isEmpty {
            words.append("\(drop.isOfSubscriber ? "for" : "from") '\(clientID)'")
        } else if drop.isOfSubscriber {
            words.append("for unrecorded clients")
        }
        words.append(drop.count == 1 ? "was" : "were")
        return item(
            of: node,
            [
                "tenant": .nonEmpty(drop.tenant), "reason": .text(drop.reason.name),
                "role": .text(drop.isOfSubscriber ? "subscriber" : "publisher"),
                "clientID": .nonEmpty(clientID), "topic": .nonEmpty(topic),
                "count": .integer(drop.count), "firstAt": .number(drop.firstAt),
                "lastAt": .number(drop.lastAt),
                "text": .text("\(words.joined(separator: " ")) dropped: \(drop.cause)."),
            ])
    }
}

extension RecentRefusal {
    var shownUser: String { CredentialMask.apply(toRefusedName: user) }
    var shownReason: String { CredentialMask.apply(to: reason) }

    /// The part of a token before a slash can look like a tenant's name.
    var shownTenant: String {
        user.hasPrefix(tenant.text) ? CredentialMask.apply(toRefusedName: tenant.text) : tenant.text
    }
}
