import JSONCoding
import NodeAPI
import Policy

/// The messages that were dropped for one reason. Nothing that looks like a credential is shown.
package struct RecentDropBody: ResponseBody {
    package let reason, role, text: String
    package let tenant, clientID, topic: String?
    package let count: Int
    package let firstAt, lastAt: UInt64
    package let origin: Inline<NodeOrigin>

    package init(_ drop: RecentDrop, of origin: NodeOrigin) {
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
        reason = drop.reason.name
        role = drop.isOfSubscriber ? "subscriber" : "publisher"
        text = "\(words.joined(separator: " ")) dropped: \(drop.cause)."
        tenant = drop.tenant.nonEmpty
        self.clientID = clientID.nonEmpty
        self.topic = topic.nonEmpty
        count = drop.count
        firstAt = drop.firstAt
        lastAt = drop.lastAt
        self.origin = Inline(origin)
    }
}
