/// The outcome of a message that a client published.
public enum PublishEvent: Equatable, Sendable {
    case discard(rateLimit: Int, topic: String, qos: Int)
    case willDisted(topic: String, qos: Int, size: Int)
    case willDistError(topic: String, qos: Int, reason: String)
    case qos0DistError(topic: String, size: Int, reason: String)
    case qos1DistError(topic: String, size: Int, reason: String)
    case qos2DistError(topic: String, size: Int, reason: String)
    case pubAcked(packetID: Int, topic: String, size: Int)
    case pubAckDropped(packetID: Int, topic: String)
    case pubReced(packetID: Int, topic: String, size: Int)
    case pubRecDropped(packetID: Int, topic: String)
    /// An MQTT 5 publish got a negative acknowledgement.
    case publishRefused(packetID: Int, code: String)

    var kind: EventKind {
        switch self {
        case .discard: .discard
        case .willDisted: .willDisted
        case .willDistError: .willDistError
        case .qos0DistError: .qos0DistError
        case .qos1DistError: .qos1DistError
        case .qos2DistError: .qos2DistError
        case .pubAcked: .pubAcked
        case .pubAckDropped: .pubAckDropped
        case .pubReced: .pubReced
        case .pubRecDropped: .pubRecDropped
        case .publishRefused: .publishRefused
        }
    }
}
