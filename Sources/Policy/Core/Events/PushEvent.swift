/// The outcome of delivering a message to a client.
public enum PushEvent: Equatable, Sendable {
    case qos0Pushed(topic: String, filter: String, size: Int)
    case qos0Dropped(topic: String, filter: String, size: Int, reason: DropReason)
    case qos1Pushed(packetID: Int, isDup: Bool, topic: String, filter: String, size: Int)
    case qos1Dropped(topic: String, filter: String, size: Int, reason: DropReason)
    case qos1PushError(packetID: Int, reason: String)
    case qos1Confirmed(packetID: Int, delivered: Bool)
    case qos2Pushed(packetID: Int, isDup: Bool, topic: String, filter: String, size: Int)
    case qos2Received(packetID: Int)
    case qos2Dropped(topic: String, filter: String, size: Int, reason: DropReason)
    case qos2PushError(packetID: Int, reason: String)
    case qos2Confirmed(packetID: Int, delivered: Bool)

    var kind: EventKind {
        switch self {
        case .qos0Pushed: .qos0Pushed
        case .qos0Dropped: .qos0Dropped
        case .qos1Pushed: .qos1Pushed
        case .qos1Dropped: .qos1Dropped
        case .qos1PushError: .qos1PushError
        case .qos1Confirmed: .qos1Confirmed
        case .qos2Pushed: .qos2Pushed
        case .qos2Received: .qos2Received
        case .qos2Dropped: .qos2Dropped
        case .qos2PushError: .qos2PushError
        case .qos2Confirmed: .qos2Confirmed
        }
    }
}
