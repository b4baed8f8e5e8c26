/// What the versions after the oldest supported one permit. Code asks for one of these, and
/// compares no version with a constant.
extension ClusterVersion {
    // MARK: Version 9

    /// A stored ban may discard the wills of its clients.
    @inlinable package var bansWills: Bool { self >= .purges }
    /// A stored subscription says whether the API has added it. The authorizer is asked about all
    /// others when their session is resumed.
    @inlinable package var marksAPISubscriptions: Bool { self >= .purges }
    /// The purge of a tenant is recorded, so that it finishes after a crash.
    @inlinable package var recordsPurges: Bool { self >= .purges }
    /// A stored queue without an explicit limit grows to its share of the disk, also offline.
    @inlinable package var growsOfflineQueues: Bool { self >= .purges }
    /// The messages of one retained topic are fanned out in the order of their commits.
    @inlinable package var ordersRetainedFanOut: Bool { self >= .purges }
    /// A member that unsubscribes keeps its leases until it acknowledges them or leaves.
    @inlinable package var keepsLeasesOfLeavers: Bool { self >= .purges }
    /// The repair after a recovery forgets which messages of its groups a member has had.
    @inlinable package var forgetsGroupMarks: Bool { self >= .purges }
    /// A new connection of the same user with the same will cancels a postponed will.
    @inlinable package var cancelsWillsByUser: Bool { self >= .purges }
    /// A restore may leave sinks, sources and webhooks paused.
    @inlinable package var pausesRestoredCopies: Bool { self >= .purges }
    /// An ended member of an ordered group keeps its route until its backlog is delivered.
    @inlinable package var keepsRoutesOfHandOvers: Bool { self >= .purges }
    /// The will of a lost connection has the time at which its node's epoch was fenced.
    @inlinable package var timesFencedWills: Bool { self >= .purges }
    /// A message may bypass its queue, and an entry may have a `DirectMark`.
    @inlinable package var deliversDirectly: Bool { self >= .purges }
    /// A connection may have a mount point, which its persistent session keeps.
    @inlinable package var hasMountPoints: Bool { self >= .purges }
    /// Bans, searches and `AdminConnection` know certificates, and rules accept `client=%u`.
    @inlinable package var identifiesCertificates: Bool { self >= .purges }
    /// A `MetricsSnapshot` has the counters of `TopicMetrics`.
    @inlinable package var reportsTopicMetrics: Bool { self >= .purges }
    /// A `WithdrawCommand` removes queued messages.
    @inlinable package var withdrawsMessages: Bool { self >= .purges }

    // MARK: Version 10

    /// A resumed session moves its subscriptions to the mount point of its new connection.
    @inlinable package var movesMountPoints: Bool { self >= .confinement }
}

extension ClusterVersion {
    /// Says that something, named in the plural, waits for this version.
    package func refusal(of subject: String) -> String {
        "\(subject) need cluster version \(self); upgrade every node, then run "
            + "`apus ctl cluster finalize`"
    }
}
