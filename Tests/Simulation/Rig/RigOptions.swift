import Base
import Broker
import KV
import Policy

/// The size and the fault settings of a `Rig`.
package struct RigOptions: Sendable {
    /// The number of nodes, and the number of workers on each node.
    package var nodes = 1
    package var workers = 3
    /// Gives a single node a disk and a cluster loop. Several nodes always have them.
    package var hasDisk = false
    /// The maximum number of voters of a range.
    package var votersMax = 3
    /// If true, loops are scheduled as in the real shell: a worker gets a turn only when it has
    /// input or its deadline has passed, and the cluster loop sends node heartbeats. If false,
    /// every loop gets a turn in every step, so a test may access a worker at any time.
    package var mimicsShell = false
    /// How far a node's wall clock is behind the others, in milliseconds, by node index from 0.
    package var clocksBehind: [Int: UInt64] = [:]
    package var rangesPerStore = 4
    /// The number of nodes that replicate routes and retained messages.
    package var copiesMax = NodeRegistry.defaultCopies
    /// The role of each node, with the front nodes last. Needs `versions` and `mimicsShell`.
    package var roles: [NodeRole] = []
    /// The zones, which the nodes take in turn. Empty if the nodes name none.
    package var zones: [String] = []
    /// The cluster versions of each node's first release. Empty if the nodes register none.
    package var versions: [VersionRange] = []
    /// The percentage of proposals, queries and responses that the range hosts drop, reject or
    /// delay.
    package var hostFaultPercent = 0
    /// The wake-ups that never reach the reader of a sink for all tenants.
    var lostWakeUpPercent = 0
    /// The maximum number of range splits while the rig runs.
    package var splitsMax = 0
    /// The number of trie nodes visited per page of a match. 0 means the node's default.
    package var matchVisits = 0
    /// The percentage of mail blocks that are delayed to a later turn. The order between two
    /// workers is preserved.
    package var lateMailPercent = 0
    /// The percentage of authentications that complete in a later turn.
    package var lateResponsePercent = 0
    /// The size of changes, in bytes, after which a worker writes a checkpoint. Applies to
    /// multi-node rigs.
    package var layerBytesMax = RangeLimits.layerBytesMax
    package var tenants = TenantStore()
    /// If nil, every client is accepted under the user name that it sends.
    package var authenticator: (any Authenticator)?
    /// If nil, everything is allowed.
    package var authoriser: (any Authoriser)?
    /// Whether events are built and collected in `Rig.events`.
    package var keepsEvents = false
    package var limits = NodeLimitStore()
    /// All nodes share it, unless `measuresDisks` is set.
    package var load = NodeLoad()
    /// See `Setting.largeEvery`.
    var largeEvery = 0
    /// Whether each process has its own load, accounts and peer directory, which a `RigMonitor`
    /// keeps current.
    private(set) var measuresDisks = false
    /// Whether each process runs its services, and applies the stored rules and tenant settings.
    /// The owner must call `RigServices.end`.
    var runsServices = false
    package var consensus = ConsensusOptions()
    /// The longest time for which a block, and those behind it, are held up now and then.
    var mailDelayMilliseconds = 0
    package var fanOut = FanOutLimits()
    package var direct = DirectLimits()
    /// Whether commands wait for each other as on a busy node. No loop gathers its reads.
    package var pacesWrites = false
    /// If nil, no load is measured, and ranges change only when the test changes them.
    package var balancer: BalancerOptions?
    /// How often each range is verified, or zero. Needs a disk.
    package var verifyInterval = Duration.zero
    /// If nil, tenants are limited only by their settings.
    package var throttler: (any Throttler)?

    package init() {}

    /// Sets `measuresDisks` and the limits that it needs. For rigs with disks.
    package mutating func measureDisks(queueBudget: Int? = nil) {
        measuresDisks = true
        var wanted = limits.current
        wanted.diskReserve = RigDisk.reserve
        wanted.queuedBytesMax = queueBudget
        limits = NodeLimitStore(wanted)
    }

    /// Whether two worker indices belong to the same node.
    func isSameNode(_ left: Int, _ right: Int) -> Bool { left / workers == right / workers }
}
