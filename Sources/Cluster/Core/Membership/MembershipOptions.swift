import Base

/// A node's identity and its failure detection parameters. The times assume a healthy node and a
/// network with millisecond latency. `LocalHealth` scales them up.
package struct MembershipOptions: Sendable {
    /// The node's ID and current epoch, as stored in its data directory.
    package var node: NodeID
    package var epoch: LivenessEpoch
    /// The cluster ID, or `none` until the node has joined or bootstrapped a cluster.
    package var cluster = ClusterID.none
    /// The gossip address at which other nodes reach this one.
    package var address: MemberAddress
    package var versions = ProtocolVersions.current

    /// How often `tick` is called.
    package var tick = Duration.milliseconds(100)
    /// One member is probed per interval. This is also the deadline for its ack.
    package var probeInterval = Duration.milliseconds(500)
    /// The timeout of the direct ping, after which indirect probes start.
    package var probeTimeout = Duration.milliseconds(200)
    /// The number of indirect probers.
    package var indirectProbes = 3

    /// The minimum suspicion timeout, in probe intervals, for up to ten members. It grows with the
    /// logarithm of the cluster size.
    package var suspicionFactor = 4
    /// The maximum suspicion timeout, as a multiple of the minimum. It applies while no other node
    /// confirms the suspicion.
    package var suspicionSpread = 6

    /// In each interval, queued updates are sent to `gossipFanout` members, in addition to being
    /// piggybacked on probes.
    package var gossipInterval = Duration.milliseconds(200)
    package var gossipFanout = 3
    /// The number of times that each update is transmitted, for up to nine members. It grows with
    /// the logarithm of the cluster size.
    package var repeatFactor = 4
    /// A dead member still receives gossip for this long, so that it can refute its death if it is
    /// alive.
    package var deadGossipTime = Duration.seconds(30)

    /// The interval between full state exchanges with a random member. It is longer with more than
    /// 32 members.
    package var exchangeInterval = Duration.seconds(30)
    /// The interval between seed attempts: initially `seedInterval` while no other member is known,
    /// and `seedIntervalMax` otherwise.
    package var seedInterval = Duration.seconds(1)
    package var seedIntervalMax = Duration.seconds(60)
    /// The interval at which one dead member is pinged. A member is eligible for `healTime` after
    /// it was declared dead.
    package var healInterval = Duration.seconds(2)
    package var healTime = Duration.seconds(24 * 3600)
    /// A member that has left is forgotten after this time, by which the update has reached every
    /// node.
    package var leftTime = Duration.seconds(600)
    /// How long a leaving node announces its departure.
    package var leaveTime = Duration.seconds(1)

    package init(node: NodeID, epoch: LivenessEpoch, address: MemberAddress) {
        self.node = node
        self.epoch = epoch
        self.address = address
    }

    /// Checks the relations between options that the machine relies on.
    func check() {
        invariant(
            probeTimeout < probeInterval && tick <= probeTimeout && tick > .zero,
            "need 0 < tick \(tick) <= timeout \(probeTimeout) < interval \(probeInterval)")
        invariant(indirectProbes >= 0 && gossipFanout > 0, "invalid indirectProbes or gossipFanout")
        invariant(
            suspicionFactor > 0 && suspicionSpread > 0 && repeatFactor > 0,
            "suspicion and repeat factors must be positive")
        invariant(versions.oldest <= versions.newest, "invalid version range \(versions)")
    }
}
