import Base
import MQTT
import NodeAPI
import Policy

extension AdminSubscription {
    /// Gives a shared subscription its name. Returns nil if the prefix is not valid, or is that of
    /// a replay, which only a client can start.
    mutating func parse(_ syntax: TopicSyntax) -> ParsedTopic? {
        guard let parsed = try? syntax.parse(filter: filter), parsed.streamTopic == nil else {
            return nil
        }
        filter = parsed.sharedName ?? filter
        return parsed
    }

    /// Validates the subscription against the tenant's settings and returns the options that it is
    /// granted.
    func granted(by settings: TenantSettings) -> Result<SubscriptionOptions, AdminFailure> {
        let parsed = self.filter.withRawSpan {
            try? TopicFilter.parse($0, ByteRange(whole: $0), settings.topicLimits)
        }
        guard let filter = parsed else { return .failure(.filterInvalid) }
        if filter.hasWildcard, !settings.wildcardSubscriptionEnabled {
            return .failure(.wildcardsNotSupported)
        }
        if filter.share != .none, !settings.sharedSubscriptionEnabled {
            return .failure(.sharesNotSupported)
        }
        // No Local in a shared subscription is a protocol error [MQTT-3.8.3-4].
        if filter.share != .none, options.noLocal { return .failure(.filterInvalid) }
        if subscriptionID != 0, !settings.subscriptionIdentifierEnabled {
            return .failure(.subscriptionIDsNotSupported)
        }
        guard subscriptionID <= VariableByteInteger.maximum else {
            return .failure(.propertyInvalid)
        }
        let qos = min(
            options.maximumQoS,
            QoS(rawValue: UInt8(clamping: settings.maximumQoS)) ?? .exactlyOnce)
        return .success(options.with(maximumQoS: qos))
    }
}
