import Base
import NodeSetup
import Policy

/// A protection that each node configures for itself. A node without it opens the whole cluster.
///
/// ```
///   journal entry:  numbers: for each case in order, 1 if the node has it, 2 if it lacks it,
///                   and 0 if it has no listener to protect
/// ```
enum Safeguard: Int, CaseIterable {
    case logins, accessRules, apiKeys

    static func entry(_ configuration: Configuration) -> JournalEntry {
        let numbers = allCases.map { safeguard -> UInt64 in
            guard safeguard.isNeeded(configuration) else { return 0 }
            return safeguard.isPresent(configuration) ? 1 : 2
        }
        return JournalEntry(time: 0, numbers: numbers)
    }

    /// An alert for each node that lacks a safeguard which another node has.
    static func alerts(_ responses: ClusterResponses, requiresLogins: Bool) -> [(Alert, NodeID?)] {
        allCases.flatMap { safeguard -> [(Alert, NodeID?)] in
            let states = responses.journals.map { node, entries -> (NodeID, UInt64?) in
                let state = entries.first?[number: safeguard.rawValue]
                let logins = NodeLogins(entries)
                let isEnforced = (requiresLogins || logins.hasLogins) && safeguard.isCovered(logins)
                return (node, state == 2 && isEnforced ? 1 : state)
            }
            guard states.contains(where: { $0.1 == 1 }) else { return [] }
            let alert = Alert(
                "NodeLessProtected", "Unlike other nodes, this node \(safeguard.lack).",
                "Give all nodes the same options, and reload.")
            return states.filter { $0.1 == 2 }.map { (alert, $0.0) }
        }
    }

    /// Whether a node that requires logins has the safeguard without configuring it.
    private func isCovered(_ logins: NodeLogins) -> Bool {
        switch self {
        case .logins: logins.isDefault
        case .accessRules: false
        case .apiKeys: true
        }
    }

    private func isNeeded(_ configuration: Configuration) -> Bool {
        if self == .apiKeys { return configuration.listeners.contains { $0.kind == .http } }
        return configuration.cluster.role.servesClients
    }

    private func isPresent(_ configuration: Configuration) -> Bool {
        switch self {
        case .logins:
            // A listener that is opened for this host alone does not open the cluster.
            !configuration.listeners.contains {
                $0.kind.isForClients
                    && configuration.authentication(of: $0).order.contains(.anonymous)
                    && ($0.authentication.isEmpty
                        || configuration.authentication.anonymous == .everywhere)
            }
        case .accessRules:
            !configuration.authorisation.file.isEmpty
                || !configuration.authorisation.http.url.isEmpty
        case .apiKeys: configuration.requiresAPIKey
        }
    }

    private var lack: String {
        switch self {
        case .logins: "admits anonymous clients (authentication.order)"
        case .accessRules: "has neither authorisation.file nor authorisation.http"
        case .apiKeys: "lets its own host use the API without a key (admin.apiKeyFile)"
        }
    }
}
