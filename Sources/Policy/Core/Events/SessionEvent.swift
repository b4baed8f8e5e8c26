/// Events of a session's life cycle, and of the limits that it hits.
public enum SessionEvent: Equatable, Sendable {
    case overflowed(isOldest: Bool, dropCount: Int)
    case outOfTenantResource(resource: ResourceType)
    case sessionStart(sessionID: String, isStored: Bool)
    case sessionStop(sessionID: String, isStored: Bool)
    case takenOver(sessionID: String)
    case expired(sessionID: String)
    case slowConsumer(queuedMessages: Int, queuedBytes: Int)
    case messageDropped(topic: String, qos: Int, reason: DropReason)
    case retainedDropped(topic: String, reason: DropReason)
    /// Messages for a persistent session or a shared group were dropped.
    case storedDropped(reason: DropReason)
    /// A user name of the form `tenant/user` named a tenant that is not configured.
    case tenantDerived(username: String)
    /// The queue of a session or shared group has become three quarters full.
    case queueNearlyFull(queuedMessages: Int)
    /// A subscriber has used up its budget for delaying other subscribers. For `seconds` it loses
    /// messages instead of slowing its publishers.
    case subscriberIsolated(seconds: Int)
    /// The client has disconnected too often, and is banned for this long.
    case flappingBanned(seconds: Int)

    var kind: EventKind {
        switch self {
        case .overflowed: .overflowed
        case .outOfTenantResource: .outOfTenantResource
        case .sessionStart: .mqttSessionStart
        case .sessionStop: .mqttSessionStop
        case .takenOver: .sessionTakenOver
        case .expired: .sessionExpired
        case .slowConsumer: .slowConsumer
        case .messageDropped: .messageDropped
        case .retainedDropped: .retainedDropped
        case .storedDropped: .storedDropped
        case .tenantDerived: .tenantDerived
        case .queueNearlyFull: .queueNearlyFull
        case .subscriberIsolated: .subscriberIsolated
        case .flappingBanned: .flappingBanned
        }
    }
}
