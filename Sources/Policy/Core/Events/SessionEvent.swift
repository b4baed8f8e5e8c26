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

    var described: EventDescription {
        switch self {
        case .flappingBanned(let seconds): (.flappingBanned, [("seconds", .number(seconds))])
        case .overflowed(let isOldest, let dropCount):
            (.overflowed, [("isOldest", .flag(isOldest)), ("dropCount", .number(dropCount))])
        case .outOfTenantResource(let resource):
            (.outOfTenantResource, [("resource", .text(resource.name))])
        case .sessionStart(let sessionID, let isStored):
            (.mqttSessionStart, [("sessionID", .text(sessionID)), ("isStored", .flag(isStored))])
        case .sessionStop(let sessionID, let isStored):
            (.mqttSessionStop, [("sessionID", .text(sessionID)), ("isStored", .flag(isStored))])
        case .takenOver(let sessionID):
            (.sessionTakenOver, [("sessionID", .text(sessionID))])
        case .expired(let sessionID):
            (.sessionExpired, [("sessionID", .text(sessionID))])
        case .slowConsumer(let queuedMessages, let queuedBytes):
            (
                .slowConsumer,
                [
                    ("queuedMessages", .number(queuedMessages)),
                    ("queuedBytes", .number(queuedBytes)),
                ]
            )
        case .messageDropped(let topic, let qos, let reason):
            (
                .messageDropped,
                [("topic", .text(topic)), ("qos", .number(qos)), ("reason", .text(reason.name))]
            )
        case .storedDropped(let reason): (.storedDropped, [("reason", .text(reason.name))])
        case .tenantDerived(let username): (.tenantDerived, [("username", .text(username))])
        case .queueNearlyFull(let queuedMessages):
            (.queueNearlyFull, [("queuedMessages", .number(queuedMessages))])
        case .subscriberIsolated(let seconds):
            (.subscriberIsolated, [("seconds", .number(seconds))])
        case .retainedDropped(let topic, let reason):
            (.retainedDropped, [("topic", .text(topic)), ("reason", .text(reason.name))])
        }
    }
}
