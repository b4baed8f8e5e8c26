import MQTT
import Policy

extension EventCause {
    /// Why a filter of a SUBSCRIBE or UNSUBSCRIBE was rejected with `code`.
    static func filterRefusal(_ code: ReasonCode, exhausted: ResourceType?) -> EventCause {
        if let exhausted, code == .quotaExceeded || code == .implementationSpecificError {
            return exhausted.growthCause
        }
        let causes: [ReasonCode: EventCause] = [
            .quotaExceeded: EventCause(
                "the session has too many subscriptions, or the shared group too many members",
                "MaxTopicFiltersPerInbox", "MaxSharedGroupMembers"),
            .topicFilterInvalid: .topicLimits("the filter is an invalid shared subscription, or"),
            .wildcardSubscriptionsNotSupported: EventCause(
                "wildcards are turned off", "WildcardSubscriptionEnabled"),
            .sharedSubscriptionsNotSupported: EventCause(
                "shared subscriptions are turned off", "SharedSubscriptionEnabled",
                "MQTT3SharedSubscriptionEnabled"),
            .subscriptionIdentifiersNotSupported: EventCause(
                "subscription identifiers are turned off", "SubscriptionIdentifierEnabled"),
            .packetIdentifierInUse: EventCause("the packet identifier is in use"),
        ]
        return causes[code] ?? EventCause("storage or the permission check did not respond")
    }
}
