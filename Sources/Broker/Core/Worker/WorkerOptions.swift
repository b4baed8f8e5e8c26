import Base
import KV
import Policy

/// What is the same for a worker's whole life.
package struct WorkerOptions: Sendable {
    package var address: WorkerAddress
    package var epoch: LivenessEpoch
    /// Keys the tables in memory and feeds what needs chance.
    package var seed: UInt64
    package var tenants: TenantStore
    package var accounts: TenantAccountTable
    package var wantedEvents: EventMask
    package var limits: NodeLimitStore
    package var load: NodeLoad
    package var fanOut = FanOutLimits()
    package var throttler: any Throttler = OpenThrottler()
    /// Other nodes have replicas of the same ranges, or may come to have them.
    package var isClustered = false
    /// Where the nodes are that begin a cluster together, or this one alone; empty where nobody
    /// asks.
    package var initialMembers: [NodeID: ListenAddress] = [:]
    /// Nodes that vote in each range of a new cluster.
    package var votersMax = 3
    /// Nodes that have its routes and retained messages.
    package var copiesMax = NodeRegistry.usualCopies
    package var peerDirectory = PeerDirectory()

    package init(
        address: WorkerAddress, epoch: LivenessEpoch, seed: UInt64, tenants: TenantStore,
        accounts: TenantAccountTable, wantedEvents: EventMask, limits: NodeLimitStore,
        load: NodeLoad
    ) {
        self.address = address
        self.epoch = epoch
        self.seed = seed
        self.tenants = tenants
        self.accounts = accounts
        self.wantedEvents = wantedEvents
        self.limits = limits
        self.load = load
    }
}
