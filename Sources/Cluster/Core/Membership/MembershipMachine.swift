import Base

/// The gossip membership protocol and failure detector: SWIM (Das, Gupta, Motivala) with the
/// Lifeguard extensions (Dadgar, Phillips, Currey).
///
/// ```
///   probeInterval:  ping one member -- ack: alive
///                        | no ack within probeTimeout
///                   indirect probes -- ack: alive;  nack: the indirect prober is reachable
///                        | no ack within the interval
///                   suspect -- the member refutes with a higher incarnation: alive
///                        | no refutation before the suspicion's deadline
///                   dead: still pinged occasionally, so that a partition can heal
/// ```
/// A deterministic value type: datagrams, exchange messages and ticks go in, and actions come out.
/// The same calls with the same seed give the same actions. Owned by one loop. It reports only
/// which nodes respond, not which may act: the authoritative decision that a node is dead is
/// committed elsewhere. Bounded by `MembershipLimits`.
///
/// Updates are ordered by epoch first. With SWIM's incarnation alone, a restarted node would stay
/// dead until it learned what to refute.
package struct MembershipMachine: Sendable {
    /// This node's own membership phase.
    enum Phase: Equatable {
        case member
        /// The node announces that it is leaving until the given time.
        case leaving(until: Instant)
        case ended
        /// A newer process has this node's ID, so this one has stopped gossiping.
        case superseded
    }

    /// The probe in flight.
    struct Probe {
        var number: UInt32
        var node: NodeID
        /// When to start indirect probes.
        var askAt: Instant
        /// When the probe fails.
        var endAt: Instant
        var hasAsked = false
        var helpers = 0
        /// The number of indirect probers that have sent neither an ack nor a nack.
        var silentHelpers = 0
    }

    package let options: MembershipOptions
    package internal(set) var cluster: ClusterID
    package internal(set) var counters = MembershipCounters()
    package internal(set) var health = LocalHealth()
    var phase = Phase.member
    /// This node's own state. The table holds a copy.
    var own: MemberUpdate
    var table = MemberTable()
    var ring = ProbeRing()
    var update = BroadcastQueue()
    var clock = HybridClock()
    var random: SeededRandom
    /// A random value that distinguishes this process from another with the same node ID.
    let token: UInt32
    var probe: Probe?
    var relays: [Relay] = []
    /// The sequence number of the last ping.
    var number: UInt32
    var seeds: [MemberAddress] = []
    var actions: [MembershipAction] = []
    var warnings: [(warning: MembershipWarning, at: Instant)] = []

    var lastTick: Instant
    var nextProbe: Instant
    var nextGossip: Instant
    var nextExchange: Instant
    var nextSeed: Instant
    var nextHeal: Instant
    /// The earliest time of the next state exchange with a member that came back from `dead`.
    var nextRejoinExchange: Instant
    /// The number of seed attempts made without finding another member.
    var seedAttempts = 0

    package init(options: MembershipOptions, now: Instant, seed: UInt64) {
        options.check()
        self.options = options
        cluster = options.cluster
        random = SeededRandom(seed: seed)
        token = UInt32(truncatingIfNeeded: random.next())
        number = UInt32(truncatingIfNeeded: random.next())
        own = MemberUpdate(node: options.node, epoch: options.epoch, address: options.address)
        own.versions = options.versions
        lastTick = now
        nextProbe = now
        nextGossip = now
        nextExchange = now + options.exchangeInterval
        nextSeed = now
        nextHeal = now + options.healInterval
        nextRejoinExchange = now
        _ = table.insert(
            MemberRecord(memberUpdate: own, since: now, metadata: NodeMetadata(epoch: own.epoch)))
    }

    // MARK: Interface for the owner

    package var node: NodeID { own.node }
    package var address: MemberAddress { own.address }

    /// False once this node has left, or was superseded by another process with its ID.
    package var isGossiping: Bool { phase != .superseded && phase != .ended }

    /// All known members, including this node, sorted by ID.
    package var members: [Member] { table.records.map(\.member) }

    /// The number of members that are alive or suspect, including this node.
    package var presentCount: Int { table.presentCount }

    package func member(_ node: NodeID) -> Member? { table.find(node)?.member }

    /// Removes and returns the actions produced since the last call.
    package mutating func takeActions() -> [MembershipAction] {
        defer { actions.removeAll(keepingCapacity: true) }
        return actions
    }

    /// Sets the seed addresses. They are tried while no other member is known, and occasionally
    /// afterwards if they are not members.
    package mutating func setSeeds(_ addresses: [MemberAddress]) {
        seeds = Array(addresses.filter(\.isReachable).prefix(MembershipLimits.seedsMax))
    }

    /// Records a message that could not be decrypted with this cluster's keys.
    package mutating func reject(_ fault: CipherFault, from address: MemberAddress, at now: Instant)
    {
        counters.refused += 1
        warn(.unsealed(fault, at: address), now)
    }

    /// Sets the ID of the cluster that this node bootstrapped or joined outside gossip.
    package mutating func setCluster(_ cluster: ClusterID) { self.cluster = cluster }

    /// Sets one of this node's metadata entries, or deletes it if `value` is nil. Every change is
    /// sent to every member, so round values that change constantly. Returns false if a limit would
    /// be exceeded.
    package mutating func setMetadataEntry(_ name: String, _ value: [UInt8]?, _ wallTime: WallTime)
        -> Bool
    {
        guard let index = table.index(of: own.node) else { return false }
        let metadataEntry = table.change(index) { record in
            record.metadata.set(name, value) { clock.next(wallTime) }
        }
        if let metadataEntry { update.insert(metadataEntry, of: own.node, epoch: own.epoch) }
        return table[index].metadata.present.first { $0.name == name }?.value == value
    }

    /// Starts leaving the cluster. `hasLeft` is reported after the departure has been announced for
    /// `leaveTime`. The node cannot rejoin in the same epoch.
    package mutating func leave(at now: Instant) {
        guard phase == .member else { return }
        phase = .leaving(until: now + (table.presentCount > 1 ? options.leaveTime : .zero))
        own.state = .left
        broadcastOwnState()
        probe = nil
        nextGossip = now
        broadcastUpdates(now)
    }

    // MARK: Timers

    /// Call every `options.tick`.
    package mutating func tick(_ now: Instant) {
        extendTimersAfterLateTick(now)
        lastTick = now
        switch phase {
        case .superseded, .ended: return
        case .leaving(let end):
            broadcastUpdates(now)
            guard now >= end else { return }
            phase = .ended
            actions.append(.tell(.hasLeft))
        case .member:
            advanceProbe(now)
            advanceRelays(now)
            advanceSuspicions(now)
            broadcastUpdates(now)
            exchangeNow(now)
            probeDeadMembers(now)
            trySeeds(now)
        }
    }

    /// Extends timers after a late tick. While this node was not running (stopped, starved or
    /// suspended), it could not receive acks or refutations, so that time must not count against
    /// any member.
    private mutating func extendTimersAfterLateTick(_ now: Instant) {
        let late = now - (lastTick + options.tick)
        guard late >= options.tick else { return }
        counters.lateTicks += 1
        if late >= options.probeTimeout { health.worsen() }
        if var current = probe {
            current.askAt = current.askAt + late
            current.endAt = current.endAt + late
            probe = current
        }
        for index in 0..<table.count where table[index].suspicion != nil {
            table.change(index) { $0.suspicion?.extend(by: late) }
        }
    }

    /// Declares suspects dead at their deadline. Before that, pings each suspect once directly, in
    /// case only this node missed its refutation.
    private mutating func advanceSuspicions(_ now: Instant) {
        guard table.suspectCount > 0 else { return }
        for index in 0..<table.count {
            guard let suspicion = table[index].suspicion else { continue }
            var memberUpdate = table[index].memberUpdate
            if !suspicion.hasAsked, now >= suspicion.askAt {
                table.change(index) { $0.suspicion?.hasAsked = true }
                number &+= 1
                ping(memberUpdate, number)
            }
            guard now >= suspicion.deadline else { continue }
            memberUpdate.state = .dead
            memberUpdate.accuser = NodeID(0)
            apply(memberUpdate, to: index, now)
        }
    }

    // MARK: Sending

    /// Returns the format to use for a node: the newest that both can read, or the oldest if the
    /// node is unknown.
    func format(for other: MemberUpdate?) -> UInt8 {
        other.flatMap { options.versions.common(with: $0.versions) } ?? options.versions.oldest
    }

    func head(_ kind: GossipKind, _ number: UInt32, for other: MemberUpdate?) -> GossipHead {
        GossipHead(
            format: format(for: other), versions: options.versions, kind: kind, cluster: cluster,
            node: own.node, epoch: own.epoch, number: number)
    }

    /// Sends a datagram with as many piggybacked updates as fit. If the receiver is not considered
    /// alive, the update about the receiver goes first, so that it can refute it (Lifeguard's buddy
    /// system).
    mutating func send(
        _ kind: GossipKind, _ number: UInt32, to address: MemberAddress, _ node: NodeID?,
        body: (inout ByteWriter) -> Void = { _ in }
    ) {
        let receiver = node.flatMap { table.find($0)?.memberUpdate }
        var writer = ByteWriter(capacity: MembershipLimits.messageBytesMax)
        head(kind, number, for: receiver).encode(into: &writer)
        body(&writer)
        if let receiver, receiver.state != .alive {
            GossipUpdateFormat.encode(receiver, into: &writer)
        }
        update.take(
            into: &writer, limit: MembershipLimits.messageBytesMax,
            repetitions: MemberScale.repetitions(
                members: table.presentCount, factor: options.repeatFactor))
        counters.datagramsOut += 1
        counters.bytesOut += UInt64(writer.count)
        actions.append(.send(writer.array, to: address))
    }

    /// Sends queued updates to a few random members. Recently dead members are included, because
    /// they may in fact be alive.
    mutating func broadcastUpdates(_ now: Instant) {
        guard now >= nextGossip, !update.isEmpty else { return }
        nextGossip = now + options.gossipInterval
        let (own, deadTime) = (own.node, options.deadGossipTime)
        let receivers = table.pick(options.gossipFanout, &random) {
            $0.node != own
                && ($0.state.isPresent || $0.state == .dead && now - $0.since < deadTime)
        }
        for record in receivers where !update.isEmpty {
            send(.update, 0, to: record.memberUpdate.address, record.node)
        }
    }

    mutating func warn(_ warning: MembershipWarning, _ now: Instant) {
        warnings.removeAll { now - $0.at >= MembershipLimits.warningPause }
        guard !warnings.contains(where: { $0.warning == warning }),
            warnings.count < MembershipLimits.warningsMax
        else { return }
        warnings.append((warning, now))
        actions.append(.tell(.warning(warning)))
    }
}
