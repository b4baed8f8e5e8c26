/// The outcome of storing, clearing or matching a retained message.
public enum RetainEvent: Equatable, Sendable {
    case msgRetained(topic: String, isWill: Bool, qos: Int, size: Int)
    case retainMsgCleared(topic: String, isWill: Bool)
    case retainMsgMatched(filter: String, qos: Int, count: Int)
    case msgRetainedError(topic: String, isWill: Bool, reason: String)
    case matchRetainError(filter: String, reason: String)

    var kind: EventKind {
        switch self {
        case .msgRetained: .msgRetained
        case .retainMsgCleared: .retainMsgCleared
        case .retainMsgMatched: .retainMsgMatched
        case .msgRetainedError: .msgRetainedError
        case .matchRetainError: .matchRetainError
        }
    }
}
