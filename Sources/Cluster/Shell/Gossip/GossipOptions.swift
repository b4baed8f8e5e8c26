import Base
import EventLoops

/// The configuration of a node's gossip: its addresses, its seeds and the cluster keys.
package struct GossipOptions: Sendable {
    package static let defaultPort: UInt16 = 7946

    package var membership: MembershipOptions
    /// The address for both datagrams and streams. With port 0, a port that is free for both is
    /// chosen.
    package var listen: PeerAddress
    /// The address at which others reach this node, if it differs from `listen`. If this is nil and
    /// `listen` is a wildcard, the host's outbound address is used.
    package var advertised: MemberAddress?
    /// Like `advertised`, but combined with the port that gossip binds. `advertised` takes
    /// precedence.
    package var advertisedHost: IPAddress?
    /// Seeds as `host`, `host:port`, `address:port` or `[address]:port`. DNS names are resolved
    /// periodically.
    package var seeds: [String] = []
    /// The first key encrypts. All keys are accepted for decryption. Called on the loop at every
    /// tick. The keys may change, but a node that began without one stays without.
    package var keys: @Sendable () -> [ClusterKey] = { [] }
    /// Whether gossip may listen beyond loopback without a key.
    package var isInsecure = false

    /// Returns this node's metadata. Called on the loop at startup and every `metadataInterval`.
    package var metadata: @Sendable () -> [(name: String, value: [UInt8]?)] = { [] }
    package var metadataInterval = Duration.seconds(5)
    /// Whether the node is waiting for metadata of others. It then asks a seed about once a second.
    package var awaitsMetadata: @Sendable () -> Bool = { false }

    /// The maximum number of inbound streams, and separately of outbound streams. `streamTime` is
    /// the timeout of one stream.
    package var streamsMax = 64
    package var streamTime = Duration.seconds(10)
    /// How often the DNS names of seeds are resolved.
    package var lookupInterval = Duration.seconds(30)

    package init(node: NodeID, epoch: LivenessEpoch, cluster: ClusterID, listen: PeerAddress) {
        membership = MembershipOptions(node: node, epoch: epoch, address: .unknown)
        membership.cluster = cluster
        self.listen = listen
    }
}

/// The options and callbacks with which to start gossip on a loop that does not exist yet.
package struct GossipPart: Sendable {
    package var options: GossipOptions
    /// Called on the loop for every event.
    package var tell: @Sendable (MembershipEvent) -> Void
    /// Called on the loop if gossip fails to start. The node continues without gossip.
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

/// The reason why gossip cannot start, with advice for the operator.
package enum GossipError: Error, Equatable, CustomStringConvertible {
    /// There is no key, so anyone could join and eavesdrop.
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

/// A configured seed: a host that may belong to the cluster.
struct GossipSeed: Equatable, Sendable {
    var host: String
    var port: UInt16

    /// Returns nil if the text is not a valid seed.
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
        // A DNS name has at most 253 bytes and contains no whitespace.
        guard !host.isEmpty, host.utf8.count <= 253, !host.utf8.contains(where: { $0 <= 32 }) else {
            return nil
        }
        self.host = String(host)
        self.port = port
    }
}
