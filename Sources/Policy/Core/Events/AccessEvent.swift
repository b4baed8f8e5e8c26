/// An action that the access rules denied, or whose authorization check failed.
public enum AccessEvent: Equatable, Sendable {
    case pubActionDisallow(topic: String, qos: Int, isWill: Bool, isRetain: Bool)
    case subActionDisallow(filter: String, qos: Int)
    case unsubActionDisallow(filter: String)
    case accessControlError(cause: String)

    var kind: EventKind {
        switch self {
        case .pubActionDisallow: .pubActionDisallow
        case .subActionDisallow: .subActionDisallow
        case .unsubActionDisallow: .unsubActionDisallow
        case .accessControlError: .accessControlError
        }
    }
}
