/// The reason why a connection closed before it had a session.
public enum ChannelEvent: Equatable, Sendable {
    case authError(reason: String)
    case enhancedAuthAbortByClient
    case unauthenticatedClient
    case notAuthorizedClient
    case channelError(cause: String)
    case connectTimeout
    case identifierRejected
    case malformedClientIdentifier
    case protocolError(statement: String)
    case malformedUsername
    case malformedWillTopic
    case unacceptedProtocolVer

    var kind: EventKind {
        switch self {
        case .authError: .authError
        case .enhancedAuthAbortByClient: .enhancedAuthAbortByClient
        case .unauthenticatedClient: .unauthenticatedClient
        case .notAuthorizedClient: .notAuthorizedClient
        case .channelError: .channelError
        case .connectTimeout: .connectTimeout
        case .identifierRejected: .identifierRejected
        case .malformedClientIdentifier: .malformedClientIdentifier
        case .protocolError: .protocolError
        case .malformedUsername: .malformedUsername
        case .malformedWillTopic: .malformedWillTopic
        case .unacceptedProtocolVer: .unacceptedProtocolVer
        }
    }
}
