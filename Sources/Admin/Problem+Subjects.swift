import Base
import NodeAPI

/// Errors that name the resource that was not found or the quota that was exceeded.
extension Problem {
    /// `subject` is what was not found, if that is the failure.
    package init(_ refusal: AdminFailure, about subject: String?) {
        self.init(refusal)
        if refusal == .notFound, let subject { self = .notFound(subject) }
    }

    package init(_ refusal: AdminFailure, of request: NodeRequest) {
        self.init(refusal, about: Self.subject(of: request))
        if refusal == .quotaExceeded, case .subscribeConnection = request {
            detail =
                "the tenant has reached TotalTransientSubscriptions or TotalSharedSubscriptions, "
                + "or the group has reached MaxSharedGroupMembers"
        }
    }

    /// The failure of a change to the subscriptions of a persistent session.
    package init(_ refusal: AdminFailure, changing subject: String) {
        self.init(refusal, about: subject)
        if refusal == .sharesNotSupported {
            detail =
                "the API cannot change shared subscriptions of a persistent session; "
                + "its client must send SUBSCRIBE or UNSUBSCRIBE"
        }
    }

    package static func notFound(_ subject: String) -> Problem {
        Problem(.notFound, "notFound", "\(subject) not found")
    }

    package static func notFound(session name: AdminSessionName) -> Problem {
        .notFound(name.subject)
    }

    package static func quota(_ detail: String) -> Problem {
        Problem(.tooManyRequests, "quotaExceeded", detail)
    }

    private static func subject(of request: NodeRequest) -> String? {
        switch request {
        case .connection(let name), .connectionSubscriptions(let name, _), .disconnect(let name),
            .subscribeConnection(let name, _), .sendRetained(let name, _):
            name.session.subject
        case .unsubscribeConnection(let name, let filter): name.session.subject(filter: filter)
        case .data(.connectionQueue(let list, _)):
            AdminSessionName(tenant: list.tenant, clientID: list.pattern).subject
        case .data, .diagnostic, .backup, .connector, .rebalance, .repair, .publish,
            .connectedSessions, .snapshot, .changeRange, .verifyRange, .changeConfiguration:
            nil
        }
    }
}

extension AdminSessionName {
    /// The session, or one of its subscriptions, as an error names it.
    package var subject: String { "session '\(clientID.text)' of tenant '\(tenant)'" }

    package func subject(filter: [UInt8]) -> String {
        "subscription '\(filter.text)' of " + subject
    }
}
