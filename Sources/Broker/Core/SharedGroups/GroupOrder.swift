import Base
import Dist
import Inbox
import KV
import Policy

/// Decides which messages for `$share` groups must avoid the direct path, so that each member gets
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

    /// Records that a message goes into the group's queue, which is called `name`. Returns the
    /// round that its insert belongs to.
    mutating func divert(
        _ message: borrowing Message, _ plan: RoutePlan, _ group: PlanGroup,
        name: @autoclosure () -> SessionName, _ timers: inout TimerWheel, now: Instant
    ) -> GroupDiversion.Round {
        let key = key(message.tenant, plan, group)
        let hasDirectMember = group.transientCount > 0
        if let known = diversions[key] {
            if known.shortenInterval(hasDirectMember: hasDirectMember), !known.isQueryInFlight {
                scheduleQuery(known, &timers, now: now)
            }
            return known.add(message.publisherHash)
        }
        let diversion = GroupDiversion(key: key, name: name(), hasDirectMember: hasDirectMember)
        diversions[key] = diversion
        scheduleQuery(diversion, &timers, now: now)
        return diversion.add(message.publisherHash)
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
        diversion.endQuery(progress)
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

    mutating func record(_ member: RemoteMember, hasRoom: Bool) {
        if hasRoom { busyMembers.remove(member) } else { busyMembers.insert(member) }
    }

    mutating func forgetMembers(of node: NodeID) {
        busyMembers = busyMembers.filter { $0.address.node != node }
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

extension RoutePlan {
    /// Whether one client could get messages of this plan through different `$share` groups.
    var hasSeveralUnorderedGroups: Bool {
        groups.count > 1 && groups.indices.count { !groups[$0].isOrdered } > 1
    }

    /// The client ID under which the group's inbox is stored.
    func inboxID(of group: PlanGroup) -> [UInt8] {
        InboxKeys.groupID(
            share: group.isOrdered ? "$oshare" : "$share", group: [UInt8](string(group.name)),
            filter: [UInt8](string(group.filter)))
    }
}
