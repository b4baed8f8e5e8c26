import Base
import EventLoops

/// Where a node's gossip listens, whom it asks first, and by which keys the cluster knows itself.
package struct GossipOptions: Sendable {
    package static let defaultPort: UInt16 = 7946

    package var membership: MembershipOptions
    /// Datagrams and streams on one port; with port 0 the kernel chooses one that is free for both.
    package var listen: PeerAddress
    /// How others reach this node, if that is not where it listens. For a node that listens on
    /// every address, unless told, the one from which the machine talks to others.
    package var advertised: MemberAddress?
    /// The same with the port that gossip binds; `advertised` takes precedence.
    package var advertisedHost: IPAddress?
    /// `host`, `host:port`, `address:port`, `[address]:port`. Names are looked up again and again.
    package var seeds: [String] = []
    /// The first seals, all are accepted.
    package var keys: [ClusterKey] = []
    /// Whether gossip may go beyond loopback without a key.
    package var isInsecure = false

    /// What the node says of itself: asked on the loop, at the start and every `metadataInterval`.
    package var metadata: @Sendable () -> [(name: String, value: [UInt8]?)] = { [] }
    package var metadataInterval = Duration.seconds(5)

    /// Streams that others have open here, those that this node has open, and how long one may
    /// take.
    package var streamsMax = 64
    package var streamTime = Duration.seconds(10)
    /// How often names of seeds are looked up.
    package var lookupInterval = Duration.seconds(30)

    package init(node: NodeID, epoch: LivenessEpoch, cluster: ClusterID, listen: PeerAddress) {
        membership = MembershipOptions(node: node, epoch: epoch, address: .unknown)
        membership.cluster = cluster
        self.listen = listen
    }
}

/// Gossip for a loop that is still to be made.
package struct GossipPart: Sendable {
    package var options: GossipOptions
    /// Called on the loop, for every event.
    package var tell: @Sendable (MembershipEvent) -> Void
    /// It does not start: the node goes on without it. Called on the loop.
    package var failed: @Sendable (GossipError) -> Void

    package init(
        _ options: GossipOptions, tell: @escaping @Sendable (MembershipEvent) -> Void,
        failed: @escaping @Sendable (GossipError) -> Void
    ) {
        self.options = options
        self.tell = tell
        self.failed = failed
    }
}

/// Why gossip does not start: for the operator, with the remedy.
package enum GossipError: Error, Equatable, CustomStringConvertible {
    /// Anybody could join and listen.
    case unsecured(PeerAddress)
    case badSeed(String)
    case tooManyKeys(Int)
    case cannotListen(LoopError)

    package var description: String {
        switch self {
        case .unsecured(let address):
            "gossip on \(address) would be unauthenticated; set cluster.keyFile, or "
                + "cluster.insecure: true"
        case .badSeed(let text): "invalid seed \"\(text)\"; use host:port, such as node-1:7946"
        case .tooManyKeys(let count):
            "\(count) cluster keys exceed the limit of \(GossipCipher.keysMax)"
        case .cannotListen(let error): error.description
        }
    }
}

/// A host that may know the cluster, as the configuration names it.
struct GossipSeed: Equatable, Sendable {
    var host: String
    var port: UInt16

    /// Nil for what cannot be meant.
    init?(_ text: String) {
        let colons = text.utf8.filter { $0 == UInt8(ascii: ":") }.count
        var host = Substring(text)
        var port = GossipOptions.defaultPort
        if text.hasPrefix("[") || colons == 1 {
            let end = text.hasPrefix("[") ? text.firstIndex(of: "]") : text.firstIndex(of: ":")
            guard let end else { return nil }
            host = text.hasPrefix("[") ? text[..<end].dropFirst() : text[..<end]
            let rest = text.hasPrefix("[") ? text[text.index(after: end)...] : text[end...]
            if !rest.isEmpty {
                guard rest.hasPrefix(":"), let number = UInt16(rest.dropFirst()), number != 0 else {
                    return nil
                }
                port = number
            }
        }
        // A name of the system has at most 253 bytes, none of them blank.
        guard !host.isEmpty, host.utf8.count <= 253, !host.utf8.contains(where: { $0 <= 32 }) else {
            return nil
        }
        self.host = String(host)
        self.port = port
    }
}
