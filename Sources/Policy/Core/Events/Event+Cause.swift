/// Default causes, for events that are reported without a cause and whose fields do not explain
/// them.
extension Event {
    package var standardCause: EventCause? {
        switch self {
        case .channel(let event): event.cause
        case .disconnect(let event): event.cause
        case .access(let event): event.cause
        case .session(let event): event.cause
        case .connection, .packet, .publish, .retain, .push, .dist, .node: nil
        }
    }
}

extension ChannelEvent {
    fileprivate var cause: EventCause? {
        switch self {
        case .enhancedAuthAbortByClient: EventCause("the client aborted authentication")
        case .unauthenticatedClient:
            EventCause("wrong user name or password", "authentication.passwordFile")
        case .notAuthorizedClient:
            EventCause("the access rules do not let this client connect", "authorisation.file")
        case .connectTimeout:
            EventCause("CONNECT was not completed in time", "listeners.NAME.connectTimeout")
        case .identifierRejected: EventCause("the client ID was rejected")
        case .malformedClientIdentifier: EventCause("the client ID is not valid UTF-8 text")
        case .malformedUsername: EventCause("the user name is not valid UTF-8 text")
        case .malformedWillTopic: EventCause("the will topic is not a valid topic name")
        case .unacceptedProtocolVer: EventCause("the protocol is not MQTT 3.1, 3.1.1 or 5.0")
        case .authError, .channelError, .protocolError: nil
        }
    }
}

extension DisconnectEvent {
    fileprivate var cause: EventCause? {
        switch self {
        case .byServer: EventCause("the node is shutting down or is drained")
        case .serverRedirected: EventCause("the node is shutting down or is drained")
        case .resourceThrottled(let reason):
            ResourceType.allCases.first { $0.name == reason }?.cause
        case .idle: EventCause("nothing was received for 1.5 times the keep alive")
        case .inboxTransientError: DropReason.storeError.cause
        case .invalidTopic: EventCause("the topic is empty or contains a wildcard")
        case .malformedTopic: EventCause("the topic is not valid UTF-8 text")
        case .invalidTopicFilter: EventCause("this kind of topic filter is turned off")
        case .malformedTopicFilter: EventCause("the topic filter is not valid UTF-8 text")
        case .kicked(let kicker): EventCause("disconnected by: \(kicker)")
        case .noPubPermission: DropReason.noPubPermission.cause
        case .exceedReceivingLimit:
            EventCause("too many publishes are unacknowledged", "ReceivingMaximum")
        case .exceedPubRate: DropReason.publishRate.cause
        case .tooLargeSubscription, .tooLargeUnsubscription:
            EventCause("the packet has too many topic filters", "MaxTopicFiltersPerSub")
        case .writeTimeout:
            EventCause("the client has stopped reading its socket", "WriteTimeoutSeconds")
        case .badPacket, .byClient, .serverBusy, .clientChannelError, .reAuthFailed,
            .protocolViolation:
            nil
        }
    }
}

extension AccessEvent {
    fileprivate var cause: EventCause? {
        switch self {
        case .pubActionDisallow: DropReason.noPubPermission.cause
        case .subActionDisallow, .unsubActionDisallow:
            EventCause("the access rules deny this topic filter", "authorisation.file")
        case .accessControlError:
            EventCause("the permission check failed", "ByPassPermCheckError")
        }
    }
}

extension SessionEvent {
    fileprivate var cause: EventCause? {
        switch self {
        case .flappingBanned: EventCause("the client disconnects too often", "FlappingDisconnects")
        case .overflowed: DropReason.overflow.cause
        case .outOfTenantResource(let resource): resource.cause
        case .expired:
            EventCause(
                "the session expired; its subscriptions and queued messages were discarded",
                "MaxSessionExpirySeconds")
        case .slowConsumer: EventCause("the client reads more slowly than messages arrive")
        case .queueNearlyFull:
            EventCause(
                "the subscriber's queue is three quarters full", "SessionInboxSize",
                "SessionQueueBytes")
        case .subscriberIsolated: .subscriberIsolated
        case .tenantDerived:
            EventCause(
                "the part of the user name before the slash became the tenant, which is not "
                    + "configured; this client exchanges no messages with other tenants",
                "tenancy.fromUsername=true")
        case .sessionStart, .sessionStop, .takenOver, .messageDropped, .retainedDropped,
            .storedDropped:
            nil
        }
    }
}

extension EventCause {
    package static let subscriberIsolated = EventCause(
        "the subscriber has kept messages from other subscribers for too long, and now loses "
            + "messages instead of slowing its publishers", "SlowConsumerBudgetSeconds",
        "EssentialSubscribers")
}
