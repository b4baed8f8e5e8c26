/// An event that concerns the node rather than a single client.
public enum NodeEvent: Equatable, Sendable {
    case staleServed(topic: String)
    case settingsChanged(settings: [String])
    case audit(AuditEvent)
    case reloaded(subject: String)
    case reloadFailed(subject: String, reason: String)
    case certificateExpiring(path: String, days: Int)
    case acceptPaused(listener: String, reason: String)
    case acceptResumed(listener: String)
    case overloadStarted(resource: String, value: Int, limit: Int)
    case overloadEnded(resource: String)
    case balancerDecision(BalancerEvent)
    case cluster(ClusterEvent)
    case verification(VerificationEvent)
    /// A range that lost its quorum was recovered from this node's replica. Entries after
    /// `lastIndex` are lost. An index of 0 means that no replica survived and the range restarts
    /// empty.
    case rangeRecovered(range: String, lastIndex: Int)
    /// This node's configuration has numbers of voters or replicas that the cluster does not use.
    case clusterConfigurationDiffers(differences: [String])

    var described: EventDescription {
        switch self {
        case .staleServed(let topic):
            (.staleServed, [("topic", .text(topic))])
        case .settingsChanged(let settings):
            (.settingsChanged, [("settings", .list(settings))])
        case .audit(let audit): audit.described
        case .reloaded(let subject):
            (.reloaded, [("subject", .text(subject))])
        case .reloadFailed(let subject, let reason):
            (.reloadFailed, [("subject", .text(subject)), ("reason", .text(reason))])
        case .certificateExpiring(let path, let days):
            (.certificateExpiring, [("path", .text(path)), ("days", .number(days))])
        case .acceptPaused(let listener, let reason):
            (.acceptPaused, [("listener", .text(listener)), ("reason", .text(reason))])
        case .acceptResumed(let listener):
            (.acceptResumed, [("listener", .text(listener))])
        case .overloadStarted(let resource, let value, let limit):
            (
                .overloadStarted,
                [
                    ("resource", .text(resource)),
                    ("value", .number(value)),
                    ("limit", .number(limit)),
                ]
            )
        case .balancerDecision(let decision): decision.described
        case .cluster(let event): event.described
        case .verification(let event): event.described
        case .overloadEnded(let resource):
            (.overloadEnded, [("resource", .text(resource))])
        case .rangeRecovered(let range, let lastIndex):
            (.rangeRecovered, [("range", .text(range)), ("lastIndex", .number(lastIndex))])
        case .clusterConfigurationDiffers(let differences):
            (.clusterConfigurationDiffers, [("differences", .list(differences))])
        }
    }
}
