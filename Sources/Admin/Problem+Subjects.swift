import Base
import NodeAPI

/// Errors that name the resource that was not found or the quota that was exceeded.
extension Problem {
    package init(_ refusal: AdminFailure, of request: NodeRequest) {
        self.init(refusal)
        if refusal == .notFound, let subject = Self.subject(of: request) {
            self = .notFound(subject)
        }
        if refusal == .quotaExceeded, case .subscribeConnection = request {
            detail =
                "the tenant has reached TotalTransientSubscriptions or TotalSharedSubscriptions, "
                + "or the group has reached MaxSharedGroupMembers"
        }
        if refusal == .sharesNotSupported, Self.changesStoredSession(request) {
            detail =
                "the API cannot change shared subscriptions of a persistent session; "
                + "its client must send SUBSCRIBE or UNSUBSCRIBE"
        }
    }

    package static func notFound(_ subject: String) -> Problem {
        Problem(.notFound, "notFound", "\(subject) not found")
    }

    package static func notFound(session name: AdminSessionName) -> Problem {
        .notFound(subject(name))
    }

    package static func quota(_ detail: String) -> Problem {
        Problem(.tooManyRequests, "quotaExceeded", detail)
    }

    private static func changesStoredSession(_ request: NodeRequest) -> Bool {
        if case .subscribe = request { return true }
        if case .unsubscribe = request { return true }
        return false
    }

    private static func subject(_ name: AdminSessionName) -> String {
        "session '\(name.clientID.text)' of tenant '\(name.tenant)'"
    }

    private static func subject(of request: NodeRequest) -> String? {
        switch request {
        case .retainedShow(let tenant, let topic), .retainedClear(let tenant, let topic):
            "retained message on '\(topic.text)' of tenant '\(tenant)'"
        case .session(let name), .subscriptions(let name, _), .terminate(let name, _),
            .subscribe(let name, _):
            subject(name)
        case .connection(let name), .connectionSubscriptions(let name, _), .disconnect(let name),
            .subscribeConnection(let name, _), .sendRetained(let name, _):
            subject(name.session)
        case .unsubscribe(let name, let filter): "subscription '\(filter.text)' of " + subject(name)
        case .unsubscribeConnection(let name, let filter):
            "subscription '\(filter.text)' of " + subject(name.session)
        case .data(let request): request.subject
        case .diagnostic, .backup, .connector, .versions, .finalize, .rebalance, .repair: nil
        case .nodeDrain(let node, _), .nodeLeave(let node), .nodeRemove(let node, _):
            "node \(node.rawValue)"
        case .publish, .retainedList, .storedSessions, .connectedSessions, .snapshot, .health,
            .nodes, .ranges, .clusterInit, .recover, .changeRange, .balancer, .pauseBalancer,
            .replicaCounts, .zones, .verifyRange, .setVoters, .changeConfiguration:
            nil
        }
    }
}
