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
        return AdminVersions(active: own.active, nodes: nodes)
    }

    /// Fails with `nodeNeeded` if a member is down or does not work with `version`.
    func finalize(_ version: ClusterVersion, _ ticket: UInt64) {
        let own = services.sendBuffer.versions
        guard version > own.active else { return respond(ticket, .done) }
        guard own.supported.contains(version) else { return respond(ticket, .refused(.nodeNeeded)) }
        if !worker.change(.finalize(version, by: services.address.node), .admin(ticket)) {
            respond(ticket, .refused(.busy))
        }
    }
}
