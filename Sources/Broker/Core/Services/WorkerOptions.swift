import Base
import KV
import NodeAPI
import Policy

/// The configuration that stays constant for a worker's lifetime.
package struct WorkerOptions: Sendable {
    package var address: WorkerAddress
    package var epoch: LivenessEpoch
    /// Seeds the in-memory hash tables and the worker's random number generator.
    package var seed: UInt64
    package var tenants: TenantStore
    package var accounts: TenantAccountTable
    package var wantedEvents: EventMask
    package var platformEvents = PlatformEventHub()
    package var limits: NodeLimitStore
    package var load: NodeLoad
    /// This worker's access to the route changes of its node's replicas.
    package var routePatches = BroadcastLog(members: 1).member(0)
    package var fanOut = FanOutLimits()
    package var direct = DirectLimits()
    package var wakeUps = WakeUpOptions()
    package var balancer: BalancerOptions?
    package var throttler: any Throttler = OpenThrottler()
    /// Whether other nodes have replicas of the same ranges, or may have them later.
    package var isClustered = false
    /// The addresses of the initial members that bootstrap a cluster together, or of this node
    /// alone. Empty if the addresses are not needed.
    package var initialMembers: [NodeID: ListenAddress] = [:]
    /// The number of voters in each range of a new cluster.
    package var votersMax = 3
    /// The number of nodes that hold a new cluster's routes and retained messages.
    package var copiesMax = NodeRegistry.defaultCopies
    /// The configured role.
    package var role = NodeRole.full
    /// This node's failure domain, or empty.
    package var zone = ""
    /// This node's name. A node without one reports no cluster events.
    package var name = ""
    /// The cluster versions that this node registers. If nil, the cluster has no active version.
    package var versions: VersionRange?
    package var peerDirectory = PeerDirectory()
    /// If nil, no client is banned for flapping.
    package var configurationStore: ConfigurationStore?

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
