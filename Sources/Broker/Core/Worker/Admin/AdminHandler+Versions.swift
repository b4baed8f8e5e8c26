import Base
import NodeAPI

/// Shows and raises the active cluster version.
extension AdminHandler {
    var versions: AdminVersions {
        let own = services.sendBuffer.versions
        let nodes = nodeList.map { node in
            let known = services.host.nodeRegistry[node.node]
            return AdminVersions.Node(
                node: node.node, name: node.name, release: node.itself.version,
                versions: node.isAnswering ? own.supported : known?.versions,
                isCurrent: node.isAnswering || known?.runningVersions != nil)
        }
        return AdminVersions(active: activeVersion, nodes: nodes)
    }

    /// It is below the oldest supported version while older data waits for a member.
    private var activeVersion: ClusterVersion {
        services.host.nodeRegistry.activeVersion ?? services.sendBuffer.versions.active
    }

    /// Fails with `nodeNeeded` if a member is down or does not work with `version`.
    func finalize(_ version: ClusterVersion, _ ticket: UInt64) {
        guard version > activeVersion else { return respond(ticket, .done) }
        guard services.sendBuffer.versions.supported.contains(version) else {
            return respond(ticket, .refused(.nodeNeeded))
        }
        if !worker.change(.finalize(version, by: services.address.node), .admin(ticket)) {
            respond(ticket, .refused(.busy))
        }
    }
}
