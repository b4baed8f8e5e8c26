import Base

/// Decides who is a member of the cluster and who is not any more: SWIM (Das, Gupta, Motivala) with
/// the extensions of Lifeguard (Dadgar, Phillips, Currey).
///
/// ```
///  probeInterval:  ping one member -- ack: it lives
///                       | no ack within probeTimeout
///                  ask others to ping it -- ack: it lives;  nack: at least they live
///                       | no ack within the interval
///                  suspect -- it objects with a higher incarnation: it lives
///                       | no objection until the suspicion's deadline
///                  dead: tried again now and then, so that a cluster that was parted is one again
/// ```
/// A value: datagrams, messages of exchanges and ticks go in, actions come out; the same calls with
/// the same seed do the same. Owned by one loop. It says who answers, not who may act: death that
/// matters is a committed fact elsewhere. Limits: `MembershipLimits`.
package struct MembershipMachine: Sendable {
    /// Where a node stands with its cluster.
    enum Phase: Equatable {
        case member
        /// Tells the others until then.
        case leaving(until: Instant)
        case ended
        /// A later process has this node's id: this one is silent.
        case superseded
    }

    /// The member that is being pinged.
    struct Probe {
        var number: UInt32
        var node: NodeID
        /// When others are asked to help.
        var askAt: Instant
        /// When it counts as failed.
        var endAt: Instant
        var hasAsked = false
        var helpers = 0
        /// Helpers who have said nothing at all.
        var silentHelpers = 0
    }

    package let options: MembershipOptions
    package internal(set) var cluster: ClusterID
    package internal(set) var counters = MembershipCounters()
    package internal(set) var health = LocalHealth()
    var phase = Phase.member
    /// What this node says of itself; the table has the same.
    var own: MemberUpdate
    var table = MemberTable()
    var ring = ProbeRing()
    var update = BroadcastQueue()
    var clock = HybridClock()
    var random: SeededRandom
    /// Tells this process from another with the same id.
    let token: UInt32
    var probe: Probe?
    var relays: [Relay] = []
    /// Of the last ping.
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
    /// Not before then is a state exchanged with another member that is back.
    var nextReunion: Instant
    /// Seeds that were tried without finding anybody.
    var lonelyTries = 0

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
        nextReunion = now
        _ = table.insert(
            MemberRecord(memberUpdate: own, since: now, metadata: NodeMetadata(epoch: own.epoch)))
    }

    // MARK: What the owner sees and says

    package var node: NodeID { own.node }
    package var address: MemberAddress { own.address }

    /// False once it has left, or another process has its id.
    package var isTalking: Bool { phase != .superseded && phase != .ended }

    /// Every member that is known, this node included, ascending by id.
    package var members: [Member] { table.records.map(\.member) }

    /// Members that are alive or suspect, this node included.
    package var presentCount: Int { table.presentCount }

    package func member(_ node: NodeID) -> Member? { table.find(node)?.member }

    /// Takes the actions decided since the last call.
    package mutating func takeActions() -> [MembershipAction] {
        defer { actions.removeAll(keepingCapacity: true) }
        return actions
    }

    /// Where others may be found: tried while nobody is, and now and then if none of them is a
    /// member.
    package mutating func setSeeds(_ addresses: [MemberAddress]) {
        seeds = Array(addresses.filter(\.isReachable).prefix(MembershipLimits.seedsMax))
    }

    /// Bytes that were no message of this cluster's keys.
    package mutating func reject(_ fault: CipherFault, from address: MemberAddress, at now: Instant)
    {
        counters.refused += 1
        warn(.unsealed(fault, at: address), now)
    }

    /// The cluster that this node founded or joined by other means.
    package mutating func setCluster(_ cluster: ClusterID) { self.cluster = cluster }

    /// Tells something about this node, or withdraws it (nil). Every change goes to every member:
    /// what changes all the time is rounded first. False if it exceeds a limit.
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

    /// Says goodbye; `hasLeft` follows when it has been told for `leaveTime`. The node does not
    /// come back in this life.
    package mutating func leave(at now: Instant) {
        guard phase == .member else { return }
        phase = .leaving(until: now + (table.presentCount > 1 ? options.leaveTime : .zero))
        own.state = .left
        sayOwn()
        probe = nil
        nextGossip = now
        spreadUpdate(now)
    }

    // MARK: Time

    /// To be called every `options.tick`.
    package mutating func tick(_ now: Instant) {
        forgiveLateness(now)
        lastTick = now
        switch phase {
        case .superseded, .ended: return
        case .leaving(let end):
            spreadUpdate(now)
            guard now >= end else { return }
            phase = .ended
            actions.append(.tell(.hasLeft))
        case .member:
            advanceProbe(now)
            advanceRelays(now)
            advanceSuspicions(now)
            spreadUpdate(now)
            exchangeNow(now)
            tryFailed(now)
            trySeeds(now)
        }
    }

    /// While this node did not run (stopped, starved, suspended), it heard no answers and no
    /// objections: that time counts for nobody.
    private mutating func forgiveLateness(_ now: Instant) {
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

    /// A suspect that this node still suspects after a while is asked by itself, once: its
    /// objection may have been lost on the way here alone.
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

    /// The format for a node: the newest that both read, and for strangers the oldest.
    func format(for other: MemberUpdate?) -> UInt8 {
        other.flatMap { options.versions.common(with: $0.versions) } ?? options.versions.oldest
    }

    func head(_ kind: GossipKind, _ number: UInt32, for other: MemberUpdate?) -> GossipHead {
        GossipHead(
            format: format(for: other), versions: options.versions, kind: kind, cluster: cluster,
            node: own.node, epoch: own.epoch, number: number)
    }

    /// A datagram with as much news as it has room for. What is said of the receiver itself, if
    /// that is not "alive", goes first: it must be able to object (Lifeguard: buddy system).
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

    /// Waiting news go to a few members by chance: the living, and those who may not be as dead as
    /// they seem.
    mutating func spreadUpdate(_ now: Instant) {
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
