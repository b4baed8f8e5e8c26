/// Events of matching, fan-out and routes.
public enum DistEvent: Equatable, Sendable {
    case disted(topic: String, messages: Int, fanout: Int)
    case distError(topic: String, messages: Int, code: String)
    case delivered(receiver: String, messages: Int)
    case deliverError(receiver: String, messages: Int, reason: String)
    case persistentFanoutThrottled(topic: String, max: Int)
    case persistentFanoutBytesThrottled(topic: String, maxBytes: Int)
    case groupFanoutThrottled(topic: String, max: Int)
    case matched(filter: String, receiver: String)
    case matchError(filter: String, receiver: String, reason: String)
    case unmatched(filter: String, receiver: String)
    case unmatchError(filter: String, receiver: String, reason: String)

    var kind: EventKind {
        switch self {
        case .disted: .disted
        case .distError: .distError
        case .delivered: .delivered
        case .deliverError: .deliverError
        case .persistentFanoutThrottled: .persistentFanoutThrottled
        case .persistentFanoutBytesThrottled: .persistentFanoutBytesThrottled
        case .groupFanoutThrottled: .groupFanoutThrottled
        case .matched: .matched
        case .matchError: .matchError
        case .unmatched: .unmatched
        case .unmatchError: .unmatchError
        }
    }
}
