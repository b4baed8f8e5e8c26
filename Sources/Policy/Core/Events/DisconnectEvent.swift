/// The reason why a connection with a session closed.
public enum DisconnectEvent: Equatable, Sendable {
    case badPacket(cause: String)
    case byClient(withoutDisconnect: Bool)
    case byServer
    case serverBusy(reason: String)
    case resourceThrottled(reason: String)
    case clientChannelError(cause: String)
    case idle(keepAlive: Int)
    case inboxTransientError(reason: String)
    case invalidTopic(topic: String)
    case malformedTopic(topic: String)
    case invalidTopicFilter(filter: String)
    case malformedTopicFilter(filter: String)
    case kicked(kicker: String)
    case serverRedirected(isPermanent: Bool, serverReference: String)
    case reAuthFailed(reason: String)
    case noPubPermission(topic: String, qos: Int, retain: Bool)
    case protocolViolation(statement: String)
    case exceedReceivingLimit(limit: Int)
    case exceedPubRate(limit: Int)
    case tooLargeSubscription(max: Int, actual: Int)
    case tooLargeUnsubscription(max: Int, actual: Int)
    case writeTimeout(unsentBytes: Int)

    var kind: EventKind {
        switch self {
        case .badPacket: .badPacket
        case .byClient: .byClient
        case .byServer: .byServer
        case .serverBusy: .serverBusy
        case .resourceThrottled: .resourceThrottled
        case .clientChannelError: .clientChannelError
        case .idle: .idle
        case .inboxTransientError: .inboxTransientError
        case .invalidTopic: .invalidTopic
        case .malformedTopic: .malformedTopic
        case .invalidTopicFilter: .invalidTopicFilter
        case .malformedTopicFilter: .malformedTopicFilter
        case .kicked: .kicked
        case .serverRedirected: .serverRedirected
        case .reAuthFailed: .reAuthFailed
        case .noPubPermission: .noPubPermission
        case .protocolViolation: .protocolViolation
        case .exceedReceivingLimit: .exceedReceivingLimit
        case .exceedPubRate: .exceedPubRate
        case .tooLargeSubscription: .tooLargeSubscription
        case .tooLargeUnsubscription: .tooLargeUnsubscription
        case .writeTimeout: .writeTimeout
        }
    }
}
