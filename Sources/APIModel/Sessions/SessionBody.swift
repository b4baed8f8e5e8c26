import Base
import NodeAPI
import Policy

/// A session in a list.
package struct SessionBody: ResponseBody {
    package let tenant, clientID, user: String
    package let online, stored, hasWill: Bool
    package var subscriptionCount, queuedMessages: UInt32
    package let queuedBytes: UInt64
    package let sessionExpiryInterval: UInt32?
    package let node, expiresAt, disconnectedAt: UInt64?
    package var mountPoint: String?
    package var connection: ConnectionBody?

    package init(_ session: AdminSession, of tenant: TenantName) {
        self.tenant = tenant.text
        clientID = session.clientID.text
        user = session.user.text
        online = session.isOnline
        stored = session.isStored
        hasWill = session.hasWill
        subscriptionCount = session.subscriptionCount
        queuedMessages = session.queuedMessages
        queuedBytes = session.queuedBytes
        sessionExpiryInterval = session.isStored ? session.expirySeconds : nil
        node = session.node?.rawValue
        expiresAt = session.isOnline || session.expiresAt == 0 ? nil : session.expiresAt
        disconnectedAt = session.offlineSince == 0 ? nil : session.offlineSince
        mountPoint = session.mountPoint.text.nonEmpty
    }

    /// Adds the details that only the session's worker knows.
    package mutating func add(_ shown: AdminConnection, _ owner: AdminSession.Owner) {
        connection = ConnectionBody(shown, owner)
        mountPoint = shown.mountPoint.text.nonEmpty
        guard !stored else { return }
        queuedMessages = shown.queuedMessages
        subscriptionCount = shown.subscriptionCount
    }
}

/// A session with those of its subscriptions that a search has selected.
package struct SubscriberBody: ResponseBody {
    package let session: Inline<SessionBody>
    package let subscriptions: [SubscriptionBody]

    package init(_ session: SessionBody, _ subscriptions: [AdminSubscription]) {
        self.session = Inline(session)
        self.subscriptions = subscriptions.map { SubscriptionBody($0) }
    }
}

/// Everything about one session.
package struct SessionDetailBody: ResponseBody {
    /// A will without its payload.
    package struct Will: ResponseBody {
        package let topic: String
        package let qos: UInt8
        package let retain: Bool
        package let payloadBytes, delaySeconds: Int

        package init(_ will: WillSummary) {
            topic = will.topic.text
            qos = will.qos.rawValue
            retain = will.retain
            payloadBytes = will.payloadBytes
            delaySeconds = Int(will.delaySeconds)
        }
    }

    package let session: Inline<SessionBody>
    package let subscriptions: [SubscriptionBody]
    package var will: Will?
    package var traffic: ConnectionTrafficBody?

    package init(_ session: SessionBody, _ subscriptions: [AdminSubscription]) {
        self.session = Inline(session)
        self.subscriptions = subscriptions.map { SubscriptionBody($0) }
    }
}
