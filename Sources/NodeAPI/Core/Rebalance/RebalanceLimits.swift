/// The limits and periods of a rebalance.
package enum RebalanceLimits {
    package static let rates = 1...10_000
    package static let tolerances = 1...100
    package static let delays = 0...600

    /// How often the coordinator sends the run to every node.
    package static let tickMilliseconds = 200
    /// A node sheds, and is not ready, for this long after it last heard the coordinator.
    package static let lease = Duration.seconds(5)
    /// A coordinator that is silent for this long is replaced, even if it is not declared dead.
    package static let takeoverAfter = Duration.seconds(10)
    /// Nobody is disconnected while a node's report is older than this.
    package static let reportAgeMax = Duration.seconds(1)
    /// An obstacle that lasts this long ends the round, so that all nodes are ready again.
    package static let pauseMax = Duration.seconds(3)
    /// The same if load balancers have no ready node left meanwhile.
    package static let outageMax = Duration.seconds(1)
    /// How long the cluster must be well after a failure. Its clients reconnect meanwhile.
    package static let calmTime = Duration.seconds(5)
    /// A run that cannot proceed for this long ends as incomplete, and names its obstacle.
    package static let waitMax = Duration.seconds(60)
    /// How long a round waits for the next tenth of its clients, after its last disconnect.
    package static let returnTime = Duration.seconds(20)
    /// At most the disconnects of this many seconds may lack an arrival at another node.
    package static let absentSeconds = 10
    /// The disconnects of a trial round. Fewer could miss the empty nodes by chance.
    package static let trialSizes = 6...12
    /// Ends a run that does not converge, so that clients are not disconnected without end.
    package static let plansMax = 8
    /// A persistent session with a shorter expiry interval may end before its client is back.
    package static let safeExpirySeconds: UInt32 = 30

    /// The sessions that a worker examines in one turn. It bounds the delay of other clients.
    package static let visitsPerTurn = 2_048
    /// Bounds the CPU time of a search that finds few clients to move.
    package static let visitsPerTick = 65_536
    /// Far below `visitsPerTurn`, because a disconnect costs more than a visit.
    package static let closesPerTurn = 128
    /// A worker gives up its share after this many passes that found no client to move.
    package static let passesMax = 8
}
