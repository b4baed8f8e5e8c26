/// A client has connected: its session is ready and CONNACK was sent.
public enum ConnectionEvent: Equatable, Sendable {
    case clientConnected(
        sessionID: String, keepAlive: Int, cleanStart: Bool, sessionPresent: Bool, hasWill: Bool)

    var kind: EventKind {
        switch self {
        case .clientConnected: .clientConnected
        }
    }
}
