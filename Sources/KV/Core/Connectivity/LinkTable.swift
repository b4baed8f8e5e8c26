import Base

/// The newest `LinkReport` of each node, and what follows from them.
///
/// Each heartbeat carries its sender's report, and those of the nodes that the receiver does not
/// hear. Reports thus cross any path of working links, and nothing is forwarded while all links
/// work.
///
/// Owned by `Connectivity`. One report per peer. Invariant: after `refresh`, the derived fields
/// match the reports and the registry.
struct LinkTable {
    private(set) var nodeRegistry = NodeRegistry()
    private(set) var own = LinkReport(node: NodeID(0), heard: [])
    private var reports: [NodeID: LinkReport] = [:]
    private(set) var peers: [NodeID] = []
    private var systemVoters: [NodeID] = []
    private var isStale = true

    private(set) var graph = LinkGraph()
    /// The nodes that are reachable, or at least heard.
    private(set) var running: Set<NodeID> = []
    /// The number of members that store data.
    private(set) var storingCount = 1
    /// See `ServingMajority`.
    private(set) var majority: Set<NodeID> = []
    /// Among the running nodes, and sorted.
    private(set) var brokenLinks: [BrokenLink] = []
    private(set) var lagging: [NodeID] = []
    private(set) var stopping: [NodeID] = []
    /// The dead nodes that have a successor: see `NodeRegistry.successors`.
    private(set) var replaced: Set<NodeID> = []
    private(set) var fronts: [NodeID] = []

    mutating func record(_ update: NodeRegistry) {
        guard update.version >= nodeRegistry.version else { return }
        nodeRegistry = update
        replaced = Set(update.successors.keys)
        fronts = update.fronts
        isStale = true
    }

    mutating func record(_ report: LinkReport, from sender: NodeID) {
        if let known = reports[report.node] {
            guard sender == report.node ? report != known : report.isNewer(than: known) else {
                return
            }
        } else if !peers.contains(report.node) {
            return
        }
        reports[report.node] = report
        isStale = true
    }

    /// Takes this node's current report, without a number. Returns whether the graph was rebuilt.
    mutating func refresh(own current: LinkReport, peers: [NodeID], systemVoters: [NodeID]) -> Bool
    {
        var current = current
        current.number = own.number
        if systemVoters != self.systemVoters { (self.systemVoters, isStale) = (systemVoters, true) }
        guard isStale || current != own || peers != self.peers else { return false }
        if current != own { current.number += 1 }
        (own, self.peers, isStale) = (current, peers, false)
        reports = reports.filter { peers.contains($0.key) }
        derive()
        return true
    }

    private mutating func derive() {
        let all = Array(reports.values) + [own]
        graph = LinkGraph(of: own.node, peers: peers, reports: all)
        storingCount = (peers + [own.node]).count {
            nodeRegistry[$0]?.standing != .gone && !nodeRegistry.isFront($0)
        }
        running = graph.reachable.union(own.heard)
        majority = ServingMajority.choose(
            among: graph.reachable, without: graph.brokenLinks(among: graph.reachable),
            in: nodeRegistry, systemVoters: systemVoters)
        let current = all.filter { running.contains($0.node) }
        lagging = current.filter(\.isLagging).map(\.node).sorted()
        stopping = current.filter(\.isStopping).map(\.node).sorted()
        // A node that is loading its data is heard before it accepts links.
        brokenLinks = graph.brokenLinks(among: running.subtracting(lagging).union(graph.reachable))
    }

    /// The members that are down or stopping, except those whose votes are moving to other nodes.
    var absentAfterStop: [NodeID] {
        nodeRegistry.all(.stays).filter {
            stopping.contains($0) || !running.contains($0) && !replaced.contains($0)
        }
    }

    /// Whether all nodes are in the serving majority, except those already declared dead. This
    /// node must be in it too: what only peers report may date from before an outage.
    var isWhole: Bool {
        !nodeRegistry.nodes.isEmpty && majority.contains(own.node)
            && peers.allSatisfy { majority.contains($0) || nodeRegistry[$0]?.isOver == true }
    }

    /// Whether most of the members that store data could serve without this node.
    var othersAreCurrent: Bool {
        let current = majority.subtracting(lagging + fronts + [own.node])
        return 2 * current.count > storingCount
    }

    /// Whether most of the members that store data are reachable.
    var reachesMostMembers: Bool {
        2 * graph.reachable.count { !nodeRegistry.isFront($0) } > storingCount
    }

    /// The nodes that run in an epoch that the cluster has not admitted yet.
    var restarted: Set<NodeID> {
        Set(
            reports.values.filter { $0.epoch > nodeRegistry[$0.node]?.epoch ?? $0.epoch }.map(
                \.node))
    }

    /// Appends the reports for a peer to its heartbeat. `turn` rises with each heartbeat.
    func appendReports(for peer: NodeID, turn: Int, to writer: inout ByteWriter) {
        guard own.number > 0 else { return }
        own.encode(into: &writer)
        let unheard = brokenLinks.compactMap { $0.to == peer ? reports[$0.from] : nil }
        let count = min(unheard.count, ConnectivityLimits.forwardedReportsMax)
        for offset in 0..<count {
            unheard[(turn * count + offset) % unheard.count].encode(into: &writer)
        }
    }
}
