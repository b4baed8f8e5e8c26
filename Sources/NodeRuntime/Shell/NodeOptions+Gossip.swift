import Base
import Broker
import Cluster
import EventLoops
import NodeAPI
import NodeSetup

/// Configures the node's gossip: its listen address, the metadata that it publishes, and what it
/// records about other nodes.
///
/// ```
///   NodeLoad ─ metadata ─> Gossip (cluster loop) ─ members ─> Neighbours ─> API, drain
/// ```
/// Nodes exchange their gossip addresses when a link opens, so gossip needs no seeds. A port needs
/// to be configured (`listeners.gossip`) only if something between the nodes has to allow it
/// through.
extension NodeOptions {
    /// The gossip settings from the configuration; nil for a standalone node.
    package static func gossip(
        _ configuration: Configuration, keyring: ClusterKeyring?
    ) throws(ClusterError) -> GossipOptions? {
        guard let links = configuration.listeners.first(where: { $0.kind == .links }) else {
            return nil
        }
        let own = configuration.listeners.first { $0.kind == .gossip }
        var options = GossipOptions(
            node: NodeID(0), epoch: LivenessEpoch(1), cluster: .none,
            listen: try endpoint(own?.address, links.address))
        if case .ip(let ip, _)? = ListenAddress(configuration.cluster.address), own != nil {
            options.advertised = MemberAddress(ip, port: options.listen.port)
        }
        if options.listen.isWildcard {
            options.advertisedHost = configuration.nodeEndpoint?.literal?.ipAddress
        }
        options.keys = { keyring?.gossipKeys ?? [] }
        options.isInsecure = configuration.cluster.isInsecure
        return options
    }

    /// The configured gossip address, or else the links' IP address with a port that the kernel
    /// chooses.
    private static func endpoint(
        _ own: ListenAddress?, _ links: ListenAddress
    ) throws(ClusterError) -> PeerAddress {
        switch (own, links) {
        case (.ip(let ip, let port)?, _): return PeerAddress(ip, port: port)
        case (.unix?, _):
            throw ClusterError("listeners.gossip: needs an address with a port, not a path")
        case (nil, .ip(let ip, _)): return PeerAddress(ip, port: 0)
        case (nil, .unix): return PeerAddress(.v4Loopback, port: 0)
        }
    }

    /// The gossip component for the cluster loop. Available once the node knows its identity.
    var gossipPart: GossipPart? {
        guard var options = gossip, let cluster else { return nil }
        options.membership.node = node
        options.membership.epoch = epoch
        options.membership.cluster = cluster.cluster
        let (id, own, load) = (node, itself, load)
        let (peerDirectory, notice) = (peerDirectory, notice)
        options.metadata = { [limits, isFront, keyring] in
            var own = own
            own.keyIDs = keyring?.ids.text ?? ""
            if !isFront { own.storage = load.storage(limits.current) }
            own.isDiskFull = !isFront && load.isOwnDiskFull
            if !isFront { own.stoppedTenants = peerDirectory.ownStoppedTenants }
            return NodeMetadataKeys.list(own, load)
        }
        options.awaitsMetadata = { load.awaitsPeerStorage }
        return GossipPart(options) { event in
            switch event {
            case .member(let member, _), .metadata(let member):
                guard member.node != id else { break }
                var peer = NodeMetadataKeys.node(member)
                // Keep the announcement: the node may be back before a worker has seen it.
                peer.announcedStop =
                    member.state == .left ? member.epoch : peerDirectory[member.node]?.announcedStop
                peerDirectory[member.node] = peer
            case .forgotten(let node): peerDirectory[node] = nil
            case .warning(let warning): notice("gossip: \(warning)")
            case .joined, .hasLeft: break
            }
            peerDirectory.reportDisks(to: load)
        } failed: { error in
            notice("gossip failed: \(error); the node tries again every second")
        }
    }
}

/// Encodes and decodes the metadata entries that nodes gossip. All values are text.
enum NodeMetadataKeys {
    private static let version = "version"
    private static let clientAddress = "clientAddress"
    private static let clients = "clients"
    private static let keys = "keys"
    /// Present while the disk is full. A node that publishes to the sessions stored here may have
    /// no replica of them, and would otherwise not notice.
    private static let diskFull = "diskFull"
    /// The two numbers of a `PeerDirectory.Storage`.
    private static let storage = "storage"
    private static let stoppedTenants = "stoppedTenants"

    /// Keeps six significant bits, so that the entry rarely changes.
    private static func rounded(_ bytes: Int) -> Int {
        let shift = max(Int.bitWidth - bytes.leadingZeroBitCount - 6, 0)
        return (bytes >> shift) << shift
    }

    static func list(
        _ node: PeerDirectory.Node, _ load: NodeLoad
    ) -> [(name: String, value: [UInt8]?)] {
        [
            (version, Array(node.version.utf8)),
            (clientAddress, node.clientAddress.isEmpty ? nil : Array(node.clientAddress.utf8)),
            (keys, node.keyIDs.isEmpty ? nil : Array(node.keyIDs.utf8)),
            (clients, Array("\(load.clients)".utf8)),
            (diskFull, node.isDiskFull ? Array("yes".utf8) : nil),
            (
                stoppedTenants,
                node.stoppedTenants.isEmpty ? nil : Array(node.stoppedTenants.text.utf8)
            ),
            (storage, node.storage.map { Array("\($0.budget) \(rounded($0.free))".utf8) }),
        ]
    }

    static func node(_ member: Member) -> PeerDirectory.Node {
        func text(_ name: String) -> String {
            String(decoding: member.metadataEntry(name) ?? [], as: UTF8.self)
        }
        var node = PeerDirectory.Node(version: text(version), clientAddress: text(clientAddress))
        // Validate the address, because it is passed to clients unchanged.
        if !Configuration.Cluster.isClientAddress(node.clientAddress) { node.clientAddress = "" }
        node.clients = UInt32(text(clients)) ?? 0
        node.keyIDs = text(keys)
        node.isAlive = member.state.isPresent
        node.isDiskFull = member.metadataEntry(diskFull) != nil
        node.stoppedTenants = StoppedTenants(text: text(stoppedTenants))
        let numbers = text(storage).split(separator: " ").compactMap { Int($0) }
        if numbers.count == 2 { node.storage = .init(budget: numbers[0], free: numbers[1]) }
        return node
    }
}
