import Base
import Inbox
import Policy

/// Graceful shutdown of a node. Closes every connection in an orderly way at the node's drain rate,
/// and redirects clients that support redirection to another node.
///
/// A node that an operator has drained (`NodeRegistry.Node.isDrained`) does the same but keeps
/// running. So does a node that cannot serve.
extension Worker {
    /// Starts closing every connection in an orderly way, at the node's drain rate. Called on
    /// SIGTERM.
    package func drain() {
        guard !isDraining else { return }
        services.draining.beginShutdown(redirectingTo: services.otherServers())
        connectionHandler.drainSome()
    }

    /// Describes, for the log, what a draining worker is still waiting for.
    package var pendingDrainWork: String {
        if host.clusterView.isNeeded { return "the replicas on other nodes to catch up" }
        let ranges = client.rangesWithPendingCommands.prefix(4).map {
            "\($0.store) range \($0.number)"
        }
        let groups =
            router.returningGroupCount == 0
            ? ""
            : ", and for room in the inboxes of \(router.returningGroupCount) shared groups"
        return
            "\(services.sessions.count) clients and \(services.operations.count) pending operations"
            + (ranges.isEmpty ? "" : ", including some on " + ranges.joined(separator: ", "))
            + groups
    }

    /// Whether draining is complete: every connection has closed, no operation is pending, and the
    /// messages that members of shared groups left unacknowledged are back in the groups' inboxes.
    /// The other nodes must also be able to do without this one.
    package var isDrained: Bool {
        guard isDraining, services.sessions.count == 0, !host.clusterView.isNeeded else {
            return false
        }
        return services.operations.count == 0 && !router.hasUnstoredWork
            || isPendingWorkFutile
    }

    /// Whether the pending operations cannot commit, as on the last node of a cluster that is
    /// stopped. The fence of this epoch completes them, as it does after a crash.
    private var isPendingWorkFutile: Bool {
        if services.draining.service != .serving { return true }
        guard host.hasUnreachablePeers else { return false }
        let ranges = client.rangesWithPendingCommands.compactMap { client.map.descriptor($0) }
        return !ranges.isEmpty && ranges.allSatisfy(host.clusterView.lacksQuorum)
    }
}
