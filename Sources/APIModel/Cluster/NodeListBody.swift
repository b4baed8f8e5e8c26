import NodeAPI

/// The members of the cluster, and the failures that it tolerates.
package struct NodeListBody: ResponseBody {
    /// Nodes that may fail together.
    package struct Zone: ResponseBody {
        package let name: String
        package let nodes: [UInt64]
        package let mayFail: Bool
    }

    /// The direction from one node to another.
    package struct Link: ResponseBody {
        package let from, to: UInt64
    }

    package let nodes: [NodeBody]
    package let zones: [Zone]
    package let toleratedFailures: Int
    package let brokenLinks: [Link]
    package var pausedByRestore: [String]?

    package init(_ nodes: [AdminNode], _ health: WorkerHealth, _ zones: [AdminZone]) {
        self.nodes = nodes.map { NodeBody($0, health, zones) }
        self.zones = zones.map {
            Zone(name: $0.name, nodes: $0.nodes.map(\.rawValue), mayFail: $0.mayFail)
        }
        toleratedFailures = health.toleratedFailures
        brokenLinks = health.view.brokenLinks.map {
            Link(from: $0.from.rawValue, to: $0.to.rawValue)
        }
    }
}

/// A member of the cluster.
package struct NodeBody: ResponseBody {
    package let id: UInt64
    package let name, address, role, state, version, clientAddress, zone: String
    package let isDrained, isReachable, isExcluded, isCatchingUp, isDiskFull: Bool
    package let isSelf, isJoining, isUnfit, isRecovering: Bool
    package let unfitReason: String
    package let starts, rangesLed, rangesVoted, rangesFollowed, clients: Int

    package init(_ node: AdminNode, _ health: WorkerHealth, _ zones: [AdminZone]) {
        id = node.node.rawValue
        name = node.name
        address = node.address
        role = node.role.rawValue
        state = "\(node.state)"
        version = node.itself.version
        clientAddress = node.itself.clientAddress
        zone = zones.first { $0.nodes.contains(node.node) }?.name ?? ""
        isSelf = node.isAnswering
        isJoining = node.isJoining
        isDrained = node.isDrained
        isReachable = node.isReachable
        // Without a fully connected majority nobody is fenced, but nobody serves either.
        isExcluded =
            health.view.excluded.contains(node.node)
            || node.isReachable && health.view.outside.contains(node.node)
                && !health.view.brokenLinks.isEmpty
        isCatchingUp = !node.isJoining && health.view.lagging.contains(node.node)
        isDiskFull = node.itself.isDiskFull
        let unfitness = health.view.unfit[node.node]
        isUnfit = unfitness != nil
        isRecovering = unfitness?.isRecovering == true
        unfitReason = unfitness.map { "\($0.reason)" } ?? ""
        starts = node.role == .front ? 1 : Int(clamping: node.epoch.rawValue)
        rangesLed = Int(node.rangesLed)
        rangesVoted = Int(node.rangesVoted)
        rangesFollowed = Int(node.rangesFollowed)
        clients = node.state == .down ? 0 : Int(node.itself.clients)
    }
}

/// The node that has bootstrapped a cluster.
package struct BootstrapBody: ResponseBody {
    package let node: UInt64

    package init(node: UInt64) { self.node = node }
}
