import Base
import Cluster
import EventLoops
import KV
import NodeSetup

/// Explains to the operator why a node cannot take part in its cluster.
package struct ClusterError: Error, CustomStringConvertible {
    package let description: String
    init(_ description: String) { self.description = description }
}

/// Bootstraps or joins a cluster, before the node's loops run.
///
/// ```
///   a front node, now or before -> see `NodeOptions+Roles`
///   the disk lists cluster nodes -> rejoins them, wherever they are now (`SeedSearch`)
///   cluster.nodes -> bootstraps a cluster with those nodes, once
///   cluster.join  -> asks the seeds for their cluster ID, and is admitted by them later;
///                    if none responds, an operator can have it bootstrap a one-node cluster
///   neither       -> bootstraps a one-node cluster, which other nodes may join
/// ```
extension NodeOptions {
    /// The link settings from the configuration; nil for a standalone node.
    package static func links(
        _ configuration: Configuration, keyring: ClusterKeyring?
    ) -> ClusterLinks? {
        guard let listening = configuration.listeners.first(where: { $0.kind == .links }) else {
            return nil
        }
        var listener = ListenerOptions(address: ListenerAddress(listening.address))
        listener.tls = keyring?.tls.accepting
        var links = ClusterLinks(
            node: NodeID(0), epoch: LivenessEpoch(1), cluster: .none, listener: listener, peers: [:]
        )
        links.name = listening.name
        links.options.address = configuration.nodeEndpoint?.literal
        links.tls = keyring?.tls
        return links
    }

    /// This node's ID as an initial member. Every node with the same `cluster.nodes` computes the
    /// same ID.
    func initialMemberID(_ configuration: Configuration) -> NodeID? {
        guard let own = listedAs ?? configuration.nodeEndpoint,
            configuration.cluster.nodes.contains(own)
        else { return nil }
        return InitialMemberList.id(of: own)
    }

    /// A node ID made from random bits. It is never 0 and has 53 bits, so that JSON readers can
    /// represent it exactly.
    static func newID(_ chance: UInt64) -> NodeID { NodeID(chance >> 11 | 1) }

    /// The ID of a bootstrapped cluster. It is equal on initial members that would create the same
    /// ranges; any other node is rejected as belonging to a different cluster. The default number
    /// of voters is left out of the hash.
    package static func clusterID(_ nodes: [SeedAddress], votersMax: Int) -> ClusterID {
        let list = nodes.map(\.canonical).sorted().joined(separator: " ")
        let voters = votersMax == 3 ? "" : " voters \(votersMax)"
        let digest = Digest.sha256(Array("apus cluster \(list)\(voters)".utf8))
        func part(_ range: Range<Int>) -> UInt64 {
            digest[range].reduce(0) { $0 << 8 | UInt64($1) }
        }
        return ClusterID(high: part(0..<8), low: part(8..<16))
    }

    /// Determines which cluster this node belongs to and which peers it knows, waiting for other
    /// nodes as long as necessary. Returns false if the node gets its ranges from them instead of
    /// creating them.
    mutating func enterCluster(
        _ directory: DataDirectory, _ configuration: Configuration.Cluster,
        notice: @escaping @Sendable (String) -> Void
    ) throws(StoreError) -> Bool {
        let known = try directory.nodes()
        guard var plan = cluster, let address = plan.options.address else {
            guard known.count < 2, !directory.isDisposable else {
                throw StoreError(
                    .foreign, directory.path,
                    "belongs to a cluster node, so listeners.links must be set")
            }
            if !directory.hasState { try directory.join(Self.newClusterID) }
            return true
        }
        plan.node = directory.identity.node
        plan.options.versions.raiseOldest(to: directory.format)
        initialMembers = [plan.node: address]
        let seeds = configuration.join.filter { $0 != .address(address) }
        defer { cluster = plan }
        if try joinAnew(&plan, directory, configuration, notice) { return false }
        if !known.isEmpty {
            plan.cluster = directory.identity.cluster
            plan.peers = known.filter { $0.key != plan.node }.mapValues { ListenerAddress($0) }
            try greet(seeds, &plan, directory, notice)
            let listed = seeds + configuration.nodes
            if !listed.isEmpty { search = SeedSearch(listed) }
            return false
        }
        if !configuration.nodes.isEmpty {
            adminGateway?.refuseInit()
            let list = InitialMemberList(
                nodes: configuration.nodes, ownID: plan.node, ownAddress: address)
            try found(list, &plan, directory, notice)
            return true
        }
        if !configuration.join.isEmpty, try join(seeds, &plan, directory, notice) { return false }
        if !directory.hasState { try directory.join(Self.newClusterID) }
        plan.cluster = directory.identity.cluster
        return true
    }

    static var newClusterID: ClusterID {
        ClusterID(high: SecureRandom.uint64() | 1, low: SecureRandom.uint64())
    }

    // MARK: Bootstrap

    private static let cannotBootstrap =
        "already holds data, and only empty nodes can bootstrap a cluster together. To keep the "
        + "data, remove cluster.nodes, and let empty nodes join this one with cluster.join"

    /// Waits until every listed node has agreed to bootstrap the cluster, unless this node's disk
    /// shows that this has already happened.
    private mutating func found(
        _ list: InitialMemberList, _ plan: inout ClusterLinks, _ directory: DataDirectory,
        _ notice: @escaping @Sendable (String) -> Void
    ) throws(StoreError) {
        guard list.nodes.map(InitialMemberList.id).contains(plan.node) else {
            throw StoreError(
                .foreign, directory.path,
                directory.hasState
                    ? Self.cannotBootstrap
                    : "belongs to a different node than the one that listeners.links names; it "
                        + "holds no data, so empty it and start again")
        }
        plan.cluster = Self.clusterID(list.nodes, votersMax: votersMax)
        while true {
            let stage = try bootstrapStage(directory, plan.cluster)
            let addresses = list.awaitAddresses(notice: notice) { isStartCancelled }
            try checkCancellation(directory)
            initialMembers = addresses
            plan.peers = addresses.filter { $0.key != list.ownID }.mapValues { ListenerAddress($0) }
            // The first start may have ended before it stored the initial ranges.
            guard stage != .bootstrapped else {
                rangeCounts = try RangeCounts(agreedIn: directory)
                return
            }
            plan.epoch = directory.identity.epoch
            let counts = stage == .willing ? rangeCounts : try RangeCounts(agreedIn: directory)
            let outcome = try Self.agreeOnBootstrap(plan, stage, counts, directory, notice) {
                isStartCancelled || list.hasMoved(from: addresses)
            }
            switch outcome {
            case .begin:
                try adoptAgreedCounts(directory, notice)
                // Use a new epoch, because the other nodes have already seen this one on the
                // bootstrap's loops.
                return try directory.renewEpoch()
            case .conflict(let node):
                let other = addresses[node]?.description ?? "another member"
                throw StoreError(
                    .foreign, directory.path,
                    "was prepared for other numbers of ranges than \(other), because "
                        + "cluster.ranges or loops changed during the bootstrap; start all initial "
                        + "members with new directories, and keep the old ones")
            case .outdated: try directory.renewEpoch()
            case .refused:
                throw StoreError(
                    .foreign, directory.path,
                    "is empty, but this node had data in the cluster and must not vote again; "
                        + "evict the old node, then add this one with cluster.join")
            case .failed(let problem): throw StoreError(.inputOutput, directory.path, problem)
            }
        }
    }

    private mutating func adoptAgreedCounts(
        _ directory: DataDirectory, _ notice: (String) -> Void
    ) throws(StoreError) {
        let agreed = try RangeCounts(agreedIn: directory)
        if agreed != rangeCounts {
            notice("the initial members agreed on \(agreed.text), instead of \(rangeCounts.text)")
        }
        rangeCounts = agreed
    }

    private static func agreeOnBootstrap(
        _ plan: ClusterLinks, _ stage: BootstrapStage, _ counts: RangeCounts,
        _ directory: DataDirectory,
        _ notice: @escaping @Sendable (String) -> Void, isOutdated: () -> Bool
    ) throws(StoreError) -> BootstrapShell.Outcome {
        let (cluster, peers) = (plan.cluster, plan.peers)
        do {
            return try BootstrapShell.found(
                plan, stage: stage, values: counts.values,
                kinds: (MessageKind.linked.rawValue, MessageKind.bootstrap.rawValue),
                consent: { values in
                    do {
                        try RangeCounts.save(values, in: directory)
                        try directory.join(cluster)
                        return nil
                    } catch {
                        return "\(error)"
                    }
                },
                notice: { missing in
                    let names = missing.compactMap { node, problem in
                        peers[node].map { "\($0.text) (\(problem))" }
                    }.sorted()
                    notice("waiting for \(names.joined(separator: ", ")) to bootstrap the cluster")
                }, isOutdated: isOutdated)
        } catch {
            throw StoreError(.inputOutput, directory.path, "\(error)")
        }
    }

    private func bootstrapStage(
        _ directory: DataDirectory, _ cluster: ClusterID
    ) throws(StoreError) -> BootstrapStage {
        let hasState = directory.hasState
        if directory.identity.cluster == cluster { return hasState ? .bootstrapped : .consented }
        guard directory.identity.cluster == .none, !hasState else {
            throw StoreError(
                .foreign, directory.path,
                "holds data of another cluster and cannot bootstrap this one. Keep it, and start "
                    + "with a new directory, or without cluster.nodes. Empty nodes can then join "
                    + "this one with cluster.join")
        }
        return .willing
    }

    // MARK: Joining

    /// Joins the seeds' cluster. Returns false if an operator has told the node to bootstrap a
    /// cluster instead.
    private mutating func join(
        _ seeds: [SeedAddress], _ plan: inout ClusterLinks, _ directory: DataDirectory,
        _ notice: @escaping @Sendable (String) -> Void
    ) throws(StoreError) -> Bool {
        guard !directory.hasState else {
            throw StoreError(
                .foreign, directory.path,
                "already holds data, and only an empty node can join a cluster. Keep it, and start "
                    + "with a new directory, or without cluster.join")
        }
        // Take a new ID. The directory may have the ID of an initial member that lost its data,
        // which must not vote again.
        try directory.rename(Self.newID(seed))
        plan.node = directory.identity.node
        if let address = plan.options.address { initialMembers = [plan.node: address] }
        guard let response = try awaitSeed(seeds, plan, directory, notice) else { return false }
        try directory.join(response.cluster)
        if let address = plan.options.address {
            try directory.save([plan.node: address, response.node: response.address])
        }
        plan.cluster = response.cluster
        plan.peers = [response.node: ListenerAddress(response.address)]
        return true
    }

    /// Waits for a seed that belongs to a cluster. Returns nil if a `clusterInit` request arrives
    /// first.
    private func awaitSeed(
        _ seeds: [SeedAddress], _ plan: ClusterLinks, _ directory: DataDirectory,
        _ notice: @escaping @Sendable (String) -> Void
    ) throws(StoreError) -> SeedShell.Response? {
        repeat {
            if let response = try ask(seeds, plan, directory, notice, for: .firstAdmitting) {
                return response
            }
            try checkCancellation(directory)
            // Ask once more: attempts back off, so a seed may have bootstrapped a cluster since the
            // last one.
            if let response = try ask(
                seeds, plan, directory, notice, for: .firstAdmitting, within: .seconds(2))
            {
                return response
            }
        } while adminGateway?.takeInit() != true
        notice("bootstrapping a new cluster at an operator's request")
        return nil
    }

    /// For a node that already knows its cluster: checks that its seeds belong to the same cluster,
    /// if they respond soon. The seeds may be the only nodes whose addresses have not changed.
    private func greet(
        _ seeds: [SeedAddress], _ plan: inout ClusterLinks, _ directory: DataDirectory,
        _ notice: @escaping @Sendable (String) -> Void
    ) throws(StoreError) {
        guard !seeds.isEmpty,
            let response = try ask(seeds, plan, directory, notice, within: .seconds(2))
        else { return }
        guard response.cluster == plan.cluster else {
            // The seed may be a machine that has lost its disk. It must not stop a member.
            guard plan.peers.isEmpty else {
                return notice(
                    "the seed \(response.address) belongs to another cluster, \(response.cluster), "
                        + "and is ignored; if it has lost its data, start it empty with "
                        + "cluster.join")
            }
            throw StoreError(
                .foreign, directory.path,
                "holds data of cluster \(plan.cluster), and \(response.address) belongs to "
                    + "\(response.cluster): correct cluster.join, or keep this directory and start "
                    + "with a new one")
        }
        guard response.node != plan.node else {
            throw StoreError(
                .foreign, directory.path,
                "is a copy of the directory of the running node at \(response.address); start this "
                    + "node with an empty directory, so that it joins as a new member")
        }
        plan.peers[response.node] = ListenerAddress(response.address)
    }

    /// Queries the seeds. Returns nil after `limit`, or, without a limit, when `clusterInit` is
    /// requested.
    func ask(
        _ seeds: [SeedAddress], _ plan: ClusterLinks, _ directory: DataDirectory,
        _ notice: @escaping @Sendable (String) -> Void, for wanted: SeedShell.Wanted = .first,
        within limit: Duration? = nil
    ) throws(StoreError) -> SeedShell.Response? {
        let isCancelled: @Sendable () -> Bool = { [adminGateway] in
            adminGateway?.isStartCancelled == true
                || limit == nil && adminGateway?.isInitWanted == true
        }
        while true {
            let (addresses, hasNames) = Self.lookUp(seeds, besides: plan.options.address, notice)
            do {
                let response = try SeedShell.ask(
                    addresses, plan, kind: MessageKind.linked.rawValue, for: wanted,
                    within: limit ?? (hasNames ? Self.lookupInterval : nil),
                    isCancelled: isCancelled, notice: notice
                ).first
                // Otherwise resolve the names again, because they may point to other nodes by now.
                if response != nil || limit != nil || !hasNames || isCancelled() { return response }
            } catch {
                throw StoreError(.inputOutput, directory.path, "\(error)")
            }
        }
    }

    /// How long resolved addresses are used before the names are resolved again.
    private static let lookupInterval = Duration.seconds(6)

    /// Resolves the seeds. Blocks on DNS, so it must never be called on a loop.
    static func lookUp(
        _ seeds: [SeedAddress], besides own: ListenAddress?, _ notice: (String) -> Void
    ) -> (addresses: [ListenAddress], hasNames: Bool) {
        var addresses: [ListenAddress] = []
        var hasNames = false
        for seed in seeds {
            switch seed {
            case .address(let address): addresses.append(address)
            case .name(let name, let port):
                hasNames = true
                switch HostLookup.addresses(of: name) {
                case .success(let found): addresses += found.map { .ip($0, port: port) }
                case .failure(let problem): notice("cluster.join: \(name): \(problem)")
                }
            }
        }
        return (addresses.filter { $0 != own }, hasNames)
    }
}
