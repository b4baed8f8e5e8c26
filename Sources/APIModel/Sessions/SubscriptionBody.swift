import NodeAPI

/// A subscription that a session has.
package struct SubscriptionBody: ResponseBody {
    package let filter: String
    package let qos: Int
    package let noLocal, retainAsPublished: Bool
    package let subscriptionIdentifier: Int?

    package init(_ subscription: AdminSubscription) {
        filter = subscription.filter.text
        qos = Int(subscription.options.maximumQoS.rawValue)
        noLocal = subscription.options.noLocal
        retainAsPublished = subscription.options.retainAsPublished
        subscriptionIdentifier = Int(subscription.subscriptionID).nonZero
    }
}

/// A subscription to add. An export has the same form.
package struct SubscriptionRequestBody: ResponseBody, Decodable {
    package let filter: String
    package let qos, subscriptionIdentifier: Int?
    package let noLocal, retainAsPublished: Bool?
}

/// A subscription with its session, in an export or an import.
package struct SessionSubscriptionBody: ResponseBody, Decodable {
    package let clientID, user: String
    package let sessionExpiryInterval: Int?
    package let subscription: SubscriptionRequestBody

    package init(_ subscription: AdminSubscription, of session: AdminSession) {
        clientID = session.clientID.text
        user = session.user.text
        sessionExpiryInterval = Int(session.expirySeconds)
        let body = SubscriptionBody(subscription)
        self.subscription = SubscriptionRequestBody(
            filter: body.filter, qos: body.qos, subscriptionIdentifier: body.subscriptionIdentifier,
            noLocal: body.noLocal, retainAsPublished: body.retainAsPublished)
    }
}

/// Subscriptions to add.
package struct SubscriptionImportBody: Decodable {
    package let subscriptions: [SessionSubscriptionBody]
}
