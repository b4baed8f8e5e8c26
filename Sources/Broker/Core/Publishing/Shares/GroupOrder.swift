import Base
import Dist
import Inbox
import KV
import MQTT
import Policy

/// Decides which messages for shared groups must not be assigned, so that each member gets
/// a publisher's messages in order.
///
/// Owned by one worker. A diversion has a timer or a query in flight until it is removed. Bounded
/// by the groups and members that the worker publishes to.
struct GroupOrder {
    private let hash: TableHash
    /// Keyed by `key`, which is also the timer's token; never iterated.
    private var diversions: [UInt64: GroupDiversion] = [:]
    /// Members on other workers that have reported that they have no room.
    private var busyMembers: Set<RemoteMember> = []
    /// Members on other workers that have reported a backlog.
    private var backloggedMembers: Set<RemoteMember> = []
    /// The identities of the outboxes whose message to several groups has completed in this turn.
    private var freedOutboxes: [UInt64] = []

    init(hash: TableHash) { self.hash = hash }

    // MARK: Publishers with messages in the group's queue

    private func key(_ tenant: TenantSlot, _ plan: RoutePlan, _ group: PlanGroup) -> UInt64 {
        let filter = hash.hash(plan.string(group.filter), salt: UInt64(tenant.index))
        return hash.hash(plan.string(group.name), salt: filter)
    }

    /// Whether the publisher's messages must go through the group's queue.
    @inline(__always)
    func isDiverted(
        _ publisher: UInt64, _ tenant: TenantSlot, _ plan: RoutePlan, _ group: PlanGroup
    ) -> Bool {
        !diversions.isEmpty && diversions[key(tenant, plan, group)]?.contains(publisher) == true
    }

    func diversion(_ tenant: TenantSlot, _ plan: RoutePlan, _ group: PlanGroup) -> GroupDiversion? {
        diversions[key(tenant, plan, group)]
    }

    /// Records that a message goes into the group's queue, which is called `name`. Returns the
    /// round that its insert belongs to.
    mutating func divert(
        _ message: borrowing Message, _ plan: RoutePlan, _ group: PlanGroup,
        name: @autoclosure () -> SessionName, _ timers: inout TimerWheel, now: Instant
    ) -> GroupDiversion.Round {
        divert(
            message.publisherHash, key: key(message.tenant, plan, group), name: name(),
            hasDirectMember: group.transientCount > 0, &timers, now: now)
    }

    var hasDiversions: Bool { !diversions.isEmpty }

    private func key(_ tenant: TenantSlot, ofOrdered name: SessionName) -> UInt64 {
        name.clientID.withUnsafeBytes { hash.hash($0, salt: UInt64(tenant.index)) }
    }

    func diversion(ofOrdered name: SessionName, _ tenant: TenantSlot) -> GroupDiversion? {
        diversions[key(tenant, ofOrdered: name)]
    }

    /// The same for an ordered group; see `HandOverLines`.
    mutating func divert(
        _ publisher: UInt64, _ tenant: TenantSlot, toOrdered name: SessionName,
        _ timers: inout TimerWheel, now: Instant
    ) -> GroupDiversion.Round {
        let key = key(tenant, ofOrdered: name)
        return divert(publisher, key: key, name: name, hasDirectMember: true, &timers, now: now)
    }

    private mutating func divert(
        _ publisher: UInt64, key: UInt64, name: @autoclosure () -> SessionName,
        hasDirectMember: Bool, _ timers: inout TimerWheel, now: Instant
    ) -> GroupDiversion.Round {
        if let known = diversions[key] {
            if known.shortenInterval(hasDirectMember: hasDirectMember), !known.isQueryInFlight {
                scheduleQuery(known, &timers, now: now)
            }
            return known.add(publisher)
        }
        let diversion = GroupDiversion(
            key: key, name: name(), hasDirectMember: hasDirectMember, now: now)
        diversions[key] = diversion
        scheduleQuery(diversion, &timers, now: now)
        return diversion.add(publisher)
    }

    func scheduleQuery(_ diversion: GroupDiversion, _ timers: inout TimerWheel, now: Instant) {
        timers.cancel(diversion.timer)
        let spacing = WorkerLimits.progressQuerySpacing * diversions.count
        diversion.timer = timers.schedule(
            at: now + max(diversion.interval, spacing), token: diversion.key,
            kind: TimerKind.diversion.rawValue)
    }

    /// Returns the diversion whose queue must be queried now.
    func timerFired(_ key: UInt64) -> GroupDiversion? {
        diversions[key]?.timer = .none
        return diversions[key]
    }

    /// Handles the response to a progress query (nil if it failed).
    mutating func endQuery(
        of diversion: GroupDiversion, _ progress: QueueProgress?, _ timers: inout TimerWheel,
        now: Instant
    ) {
        diversion.endQuery(progress, now: now)
        if diversion.isEmpty {
            diversions[diversion.key] = nil
        } else {
            scheduleQuery(diversion, &timers, now: now)
        }
    }

    // MARK: Busy members on other workers

    @inline(__always)
    func isBusy(_ member: PlanMember) -> Bool {
        !busyMembers.isEmpty
            && busyMembers.contains(RemoteMember(address: member.address, token: member.token))
    }

    func hasBacklog(_ member: PlanMember) -> Bool {
        !backloggedMembers.isEmpty
            && backloggedMembers.contains(
                RemoteMember(address: member.address, token: member.token))
    }

    /// A member on another node that has room and no backlog. The search starts at random, so that
    /// such members get equal shares.
    func idleMemberOnOtherNode(
        _ plan: RoutePlan, _ group: PlanGroup, _ random: inout SeededRandom
    ) -> PlanMember? {
        let count = Int(group.transientCount - group.nodeCount)
        let first = random.below(count)
        for step in 0..<count {
            let position = Int(group.firstMember + group.nodeCount) + (first + step) % count
            let member = plan.members[position]
            if !isBusy(member), !hasBacklog(member) { return member }
        }
        return nil
    }

    mutating func record(_ member: RemoteMember, _ room: MemberRoom) {
        switch room {
        case .exhausted: busyMembers.insert(member)
        case .available: busyMembers.remove(member)
        case .backlogBegan: backloggedMembers.insert(member)
        case .backlogEnded: backloggedMembers.remove(member)
        }
    }

    mutating func forgetMembers(of node: NodeID) {
        busyMembers = busyMembers.filter { $0.address.node != node }
        backloggedMembers = backloggedMembers.filter { $0.address.node != node }
    }

    // MARK: Outboxes that wait for a message to several groups

    var hasFreedOutboxes: Bool { !freedOutboxes.isEmpty }

    mutating func freeOutbox(_ identity: UInt64) { freedOutboxes.append(identity) }

    mutating func takeFreedOutboxes() -> [UInt64] {
        defer { freedOutboxes = [] }
        return freedOutboxes
    }
}

/// A member of a shared group on another worker, identified by its route token.
struct RemoteMember: Hashable {
    var address: WorkerAddress
    var token: UInt64
}

/// What a member's worker reports to a publisher's worker in `MessageKind.memberRoom`.
enum MemberRoom: UInt8 {
    case exhausted = 0
    case available = 1
    case backlogBegan = 2
    case backlogEnded = 3
}

extension RoutePlan {
    /// Picks a random member for a QoS 0 message when no member in the rotation has room. Prefers a
    /// member on another node.
    func fallbackMember(of group: PlanGroup, _ random: inout SeededRandom) -> PlanMember {
        let first = group.nodeCount < group.transientCount ? Int(group.nodeCount) : 0
        let position = first + random.below(Int(group.transientCount) - first)
        return members[Int(group.firstMember) + position]
    }

    /// Whether a declared group has members, or takes messages without them. The options of its own
    /// route tell the latter; see `InboxMachine.collectsMessages`.
    func collects(_ group: PlanGroup) -> Bool {
        group.memberCount > 1 || members[Int(group.firstMember)].options != 0
    }

    /// Whether one client may be a member of several of the plan's groups. A route names only the
    /// worker of a clean member, so its token tells whether it has joined another group before.
    @inline(never)
    func groupsMayShareMember() -> Bool {
        var clients: Set<UInt64> = []
        return members.contains { member in
            member.isStored
                ? !clients.insert(BucketHash.hash(string(member.clientID))).inserted
                : FilterToken(member.token).hasOtherGroups && hasOtherGroup(onWorkerOf: member)
        }
    }

    private func hasOtherGroup(onWorkerOf member: PlanMember) -> Bool {
        let count = groups.count { group in
            members.dropFirst(Int(group.firstMember)).prefix(Int(group.transientCount))
                .contains { $0.address == member.address }
        }
        return count > 1
    }

    /// The own queue of a persistent member of the ordered group whose inbox has this ID.
    func receiver(_ member: PlanMember, inbox: [UInt8]) -> StoredReceiver {
        let options = SubscriptionOptions(rawValue: member.options)
        var identifiers = member.subscriptionID == 0 ? [] : [member.subscriptionID]
        identifiers.append(OrderedGroupMark.of(inbox))
        return StoredReceiver(
            clientID: string(member.clientID), incarnation: member.incarnation,
            maximumQoS: options.maximumQoS, retainAsPublished: options.retainAsPublished,
            subscriptionIDs: identifiers)
    }

    func tag(of member: PlanMember) -> MemberTag {
        member.isStored
            ? MemberTag(storedClientID: [UInt8](string(member.clientID)))
            : MemberTag(member.address, slot: FilterToken(member.token).slot)
    }

    /// The client ID under which the group's inbox is stored.
    func inboxID(of group: PlanGroup) -> [UInt8] {
        InboxKeys.groupID(
            share: group.isOrdered ? "$oshare" : "$share", groupBytes: string(group.name),
            filterBytes: string(group.filter))
    }
}
