import Base

/// Who a node is and how it watches the others. Times are for a healthy node in a network of
/// milliseconds; `LocalHealth` stretches them.
package struct MembershipOptions: Sendable {
    /// The node's id and its present life, as its data directory keeps them.
    package var node: NodeID
    package var epoch: LivenessEpoch
    /// `none` until the node has joined or founded one.
    package var cluster = ClusterID.none
    /// Where others reach it.
    package var address: MemberAddress
    package var versions = ProtocolVersions.current

    /// How often `tick` is called.
    package var tick = Duration.milliseconds(100)
    /// One member is pinged in each interval, which is also how long it may take to answer.
    package var probeInterval = Duration.milliseconds(500)
    /// After this, others are asked to ping it too.
    package var probeTimeout = Duration.milliseconds(200)
    /// How many are asked.
    package var indirectProbes = 3

    /// The shortest suspicion, in probe intervals, for up to ten members; grows with the logarithm.
    package var suspicionFactor = 4
    /// The longest, in shortest ones: while nobody confirms it.
    package var suspicionSpread = 6

    /// Waiting news go to `gossipFanout` members in each interval, besides riding on pings.
    package var gossipInterval = Duration.milliseconds(200)
    package var gossipFanout = 3
    /// Each piece of news is sent so many times, for up to nine members; grows with the logarithm.
    package var repeatFactor = 4
    /// A member that has died still gets news for so long, to learn of it if it lives.
    package var deadGossipTime = Duration.seconds(30)

    /// A whole state is exchanged with one member so often; more rarely with more than 32 members.
    package var exchangeInterval = Duration.seconds(30)
    /// A node that sees nobody else tries its seeds so often, and one that does, more rarely.
    package var seedInterval = Duration.seconds(1)
    package var seedIntervalMax = Duration.seconds(60)
    /// One member that has failed is tried again so often, for `healTime` after it failed.
    package var healInterval = Duration.seconds(2)
    package var healTime = Duration.seconds(24 * 3600)
    /// A member that has left is forgotten after this: the news of it is older everywhere.
    package var leftTime = Duration.seconds(600)
    /// A node that leaves tells it for so long.
    package var leaveTime = Duration.seconds(1)

    package init(node: NodeID, epoch: LivenessEpoch, address: MemberAddress) {
        self.node = node
        self.epoch = epoch
        self.address = address
    }

    /// Relations that the machine relies on.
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
