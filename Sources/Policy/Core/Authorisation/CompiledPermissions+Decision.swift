import Base
import MQTT

/// What a client does with a topic or a filter.
package enum TopicAction: Equatable, Sendable {
    case publish(retain: Bool)
    case subscribe
    /// It gets a message on the inner topic, through a subscription with that prefix.
    case receive
}

/// The one decision about access, for clients, stored messages, `why` and `rules/check`.
extension CompiledPermissions {
    private static let denial = AccessVerdict.denied(reason: "denied by the access rules")

    /// The rules must allow the inner part and the stream of a replay, and not deny the prefix.
    /// For a plain topic, that is `allowsPublish` or `allowsReceive`, which the message path calls
    /// directly.
    package func decide(
        _ action: TopicAction, _ topic: ParsedTopic, qos: UInt8, _ client: borrowing AccessIdentity
    ) -> AccessVerdict {
        let inner = topic.inner.withRawSpan { inner -> AccessVerdict in
            switch action {
            case .publish(let retain):
                Self.verdict(allowsPublish(inner, qos: qos, retain: retain, client))
            case .subscribe: authorizeSubscribe(inner, qos: qos, isShared: topic.isShared, client)
            case .receive: Self.verdict(allowsReceive(inner, qos: qos, client))
            }
        }
        if case .plain = topic.kind { return inner }
        guard case .allowed(let isPartlyDenied) = inner else { return inner }
        if let stream = topic.streamTopic {
            let verdict = decide(action, ParsedTopic(stream), qos: qos, client)
            guard case .allowed = verdict else { return verdict }
            // mosquitto's format grants every subscription.
            guard allowsReceive(stream.span.bytes, qos: qos, client) else { return Self.denial }
        }
        switch prefixVerdict(on: action, topic, qos: qos, client) {
        case .allowed: return .allowed(needsDeliveryCheck: isPartlyDenied)
        case .partlyDenied: return .allowed(needsDeliveryCheck: true)
        case .denied(let line): return .denied(reason: "denied by the rule on line \(line)")
        }
    }

    package func decide(
        _ action: TopicAction, _ topic: ParsedTopic, qos: UInt8, of client: ClientIdentity
    ) -> AccessVerdict {
        client.withAccessIdentity(format: format) { decide(action, topic, qos: qos, $0) }
    }

    /// The line of the rule that denies the action because of its prefix, if one does.
    package func lineDenyingPrefix(
        _ action: TopicAction, _ topic: ParsedTopic, qos: UInt8, of client: ClientIdentity
    ) -> Int? {
        guard deniesPrefixes else { return nil }
        let verdict = client.withAccessIdentity(format: format) {
            prefixVerdict(on: action, topic, qos: qos, $0)
        }
        guard case .denied(let line) = verdict else { return nil }
        return line
    }

    /// Decides an action in the form that an `Authoriser` gets, which has no prefix.
    package func judge(_ action: AccessAction, of client: ClientIdentity) -> AccessVerdict {
        func plain(_ action: TopicAction, _ text: String, _ qos: UInt8) -> AccessVerdict {
            decide(action, ParsedTopic(Array(text.utf8)), qos: qos, of: client)
        }
        switch action {
        case .connect: return Self.verdict(allowsConnect)
        case .publish(let topic, let qos, let retain):
            return plain(.publish(retain: retain), topic, qos)
        case .subscribe(let filter, let qos): return plain(.subscribe, filter, qos)
        // Rules do not cover unsubscribing: a client may always remove its own subscription.
        case .unsubscribe: return Self.verdict(true)
        case .receive(let topic, let qos): return plain(.receive, topic, qos)
        }
    }

    private static func verdict(_ isAllowed: Bool) -> AccessVerdict {
        isAllowed ? .allowed(needsDeliveryCheck: false) : denial
    }
}
