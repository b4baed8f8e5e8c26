import Base
import KV

extension Worker {
    /// Compares the nodes' disks with the current voters of the ranges. One worker of a node calls
    /// it about once a second.
    package func reviewQuorumDisks() {
        let ranges = client.map.all.filter(\.id.store.holdsMessages)
        services.options.peerDirectory.follow(voters: ranges.map(\.voters), on: address.node)
        services.options.peerDirectory.reportDisks(to: services.nodeLoad)
        services.nodeLoad.reviewReserve(limits)
        reviewUsageCorrections(of: ranges)
    }
}
