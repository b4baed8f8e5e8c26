/// The times and bounds of the response to broken links and lagging replicas.
///
/// ```
///   0 s  the link breaks
///   1 s  it counts as broken, and consensus frames take a detour
///   2 s  a node outside the serving majority is not ready and refuses CONNECT
///   4 s  it is excluded: it closes its clients and hands over its ranges
///   5 s  its last lease has expired, and its epoch is fenced
///   9 s  a node that reaches no majority at all closes its clients (`cluster.closeClientsAfter`)
/// ```
/// All times are counted in ticks of the cluster loop, so a node's own pause does not count.
package enum ConnectivityLimits {
    /// A peer is not heard after this silence. It is shorter than `RangeLimits.silenceMax`, so that
    /// all reports agree on a dead node before it is due to be fenced.
    package static let linkSilenceMax = Duration.seconds(1)
    /// How long a node cannot serve before it refuses new clients.
    package static let refuseAfter = Duration.seconds(1)
    /// How long a node is outside before it is excluded. After a restart or an outage, the links of
    /// a node open up to two seconds apart.
    package static let excludeAfter = Duration.seconds(3)
    /// How long a node cannot serve before it closes its clients. The longer time applies while its
    /// peers are only stalled, because the clients then have nowhere to go.
    package static let closeAfter = Duration.seconds(8)
    package static let closeAfterStall = Duration.seconds(14)
    /// After a start or an outage, the links have this long to open before a node is fenced or
    /// excluded for their absence. TCP retries ever more rarely during an outage.
    package static let reunionTime = Duration.seconds(6)
    /// How long a node that is catching up, and is heard, may go without requesting a lease.
    package static let catchUpStallMax = Duration.seconds(120)
    /// How long all links of an excluded node must work before it is readmitted.
    package static let readmitAfter = Duration.seconds(1)
    /// The time between two readmissions. Each restarts a node, whose votes may be needed.
    /// The longer time applies while the previous node is not back.
    package static let readmitInterval = Duration.seconds(2)
    package static let readmitIntervalMax = Duration.seconds(15)
    /// After this many breaks that are shorter than `stallTimeMax`, a link counts as broken until
    /// it has worked for `probationTime`.
    package static let stallsMax = 3
    package static let stallTimeMax = Duration.seconds(6)
    package static let probationTime = Duration.seconds(15)
    /// A padded heartbeat exceeds the usual MTU. A working link gets one in this many, which is a
    /// multiple of every stride.
    package static let paddingBytes = 2_048
    package static let paddingStride = 24
    /// For this long after a broken link or a lost quorum, a slow response is attributed to it.
    package static let recoveryTime = Duration.seconds(5)

    /// How long a range may have no leader before the node is not ready. Requests wait meanwhile.
    package static let leaderGapMax = Duration.milliseconds(500)
    /// How long a voter is behind before it no longer counts towards the tolerated failures, and
    /// before its node is not ready.
    package static let laggingAfter = Duration.seconds(2)
    package static let catchingUpAfter = Duration.seconds(10)
    /// After a snapshot, the leader needs this long to show how much of its log is still missing.
    package static let snapshotSettleTime = Duration.milliseconds(300)
    /// The longest that a stopping node waits for other voters to catch up.
    package static let stopDelayMax = Duration.seconds(20)
    /// How long the stopping nodes must be the same before the others act on it. The last report of
    /// a node that has just restarted may still say that it stops.
    package static let stopSettleTime = Duration.milliseconds(200)
    /// A node whose stop ends a quorum waits until no session has changed for the first time, and
    /// for the second at most.
    package static let lastVoteQuietTime = Duration.milliseconds(700)
    package static let lastVoteDelayMax = Duration.seconds(3)

    /// In a large cluster, a peer gets at least every fourth heartbeat.
    package static let heartbeatStrideMax = 4
    /// The most reports of other nodes in one heartbeat. Further reports take turns.
    package static let forwardedReportsMax = 16
    /// The most nodes that pass on one frame.
    package static let relayHopsMax: UInt8 = 8
    /// The links that the search for a serving majority visits, once it has a first result.
    package static let searchStepsMax = 100_000
    /// The most broken links in a `ClusterView`.
    package static let brokenLinksMax = 256
}
