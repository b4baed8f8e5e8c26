import NodeAPI

/// Whether a client can connect or would receive a message, and why.
package struct ExplanationBody: ResponseBody {
    package let tenant, clientID, topic: String
    package let subscription: SubscriptionBody?
    package var verdict = "", summary = ""
    package var qos: UInt8?
    package var size: Int?
    package var assumption: String?
    package var findings: [FindingBody] = []
    package var drops: [RecentDropBody] = []
    package var refusals: [RefusalBody] = []
    package var gaps = Inline(NodeGaps(unreachable: [], outdated: []))

    package init(_ receiver: AdminSessionName, topic: [UInt8], _ subscription: AdminSubscription?) {
        tenant = receiver.tenant.text
        clientID = receiver.clientID.text
        self.topic = topic.text
        self.subscription = subscription.map { SubscriptionBody($0) }
    }
}

/// One fact that affects the verdict.
package struct FindingBody: ResponseBody {
    package let code, effect, text: String

    package init(_ finding: Finding) {
        code = finding.code
        effect = "\(finding.effect)"
        text = finding.text
    }
}
