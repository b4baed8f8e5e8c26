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

    var kind: EventKind {
        switch self {
        case .staleServed: .staleServed
        case .settingsChanged: .settingsChanged
        case .audit: .audit
        case .reloaded: .reloaded
        case .reloadFailed: .reloadFailed
        case .certificateExpiring: .certificateExpiring
        case .acceptPaused: .acceptPaused
        case .acceptResumed: .acceptResumed
        case .overloadStarted: .overloadStarted
        case .overloadEnded: .overloadEnded
        case .balancerDecision: .balancerDecision
        case .cluster(let event): event.kind
        case .verification(let event): event.kind
        case .rangeRecovered: .rangeRecovered
        case .clusterConfigurationDiffers: .clusterConfigurationDiffers
        }
    }

    var fields: [EventField] {
        switch self {
        case .audit(let audit): audit.fields
        case .balancerDecision(let decision): EventValue.fields(of: decision)
        case .cluster(let event): event.fields
        case .verification(let event): event.fields
        case .staleServed, .settingsChanged, .reloaded, .reloadFailed, .certificateExpiring,
            .acceptPaused, .acceptResumed, .overloadStarted, .overloadEnded, .rangeRecovered,
            .clusterConfigurationDiffers:
            EventValue.fields(ofCase: self)
        }
    }
}
