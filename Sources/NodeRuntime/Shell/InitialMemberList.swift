import Base
import Cluster
import KV

/// The initial members listed in `cluster.nodes`. Their IDs and the cluster's ID are derived from
/// the entries as written, so all nodes compute the same IDs whatever the names resolve to.
struct InitialMemberList {
    let nodes: [SeedAddress]
    let ownID: NodeID
    let ownAddress: ListenAddress
    var network = HostNetwork()

    static func id(of entry: SeedAddress) -> NodeID {
        let digest = Digest.sha256(Array("apus node \(entry.canonical)".utf8))
        return NodeOptions.newID(digest.prefix(8).reduce(0) { $0 << 8 | UInt64($1) })
    }

    /// Blocks until every name resolves. The result is incomplete after a cancellation.
    func awaitAddresses(notice: (String) -> Void, isCancelled: () -> Bool) -> [NodeID:
        ListenAddress]
    {
        var attempts = 0
        while true {
            var found = [ownID: ownAddress]
            for entry in others { found[Self.id(of: entry)] = addresses(of: entry).first }
            let missing = others.filter { found[Self.id(of: $0)] == nil }
            if missing.isEmpty || isCancelled() { return found }
            if attempts % NodeLocator.attemptsPerNotice == 0 {
                let names = missing.map { "\($0) (the name does not resolve)" }
                notice("waiting for \(names.joined(separator: ", ")) to bootstrap the cluster")
            }
            attempts += 1
            network.pause()
        }
    }

    /// Whether any name now resolves to addresses that do not include the one in `known`.
    func hasMoved(from known: [NodeID: ListenAddress]) -> Bool {
        others.contains { entry in
            let current = addresses(of: entry)
            return !current.isEmpty && !current.contains { $0 == known[Self.id(of: entry)] }
        }
    }

    private var others: [SeedAddress] { nodes.filter { Self.id(of: $0) != ownID } }

    private func addresses(of entry: SeedAddress) -> [ListenAddress] {
        network.addresses(of: entry, prefersIPv6: ownAddress.ipAddress?.isV4 == false)
    }
}
