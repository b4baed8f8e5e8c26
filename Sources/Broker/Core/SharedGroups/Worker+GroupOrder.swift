import Base
import Dist
import Inbox
import KV
import MQTT
import Policy

/// Keeps a publisher's messages in order for each member of a `$share` group.
///
/// A message reaches a member either directly or through the group's queue, and direct delivery is
/// faster. Two rules prevent reordering:
/// - A publisher with a message in the queue sends its later ones there too (`GroupDiversion`).
/// - A member on another worker never returns a message for lack of room, because later ones may
///   have reached other members by then. It queues the message and reports that it is busy.
///
/// ```
///  memberRoom:  route token u64 | has room u8
/// ```
extension Worker {
    // MARK: Publishers with messages in the group's queue

    private func diversionKey(_ tenant: TenantSlot, _ plan: RoutePlan, _ group: PlanGroup) -> UInt64
    {
        let filter = hash.hash(plan.string(group.filter), salt: UInt64(tenant.index))
        return hash.hash(plan.string(group.name), salt: filter)
    }

    /// Whether the publisher's messages must go through the group's queue.
    @inline(__always)
    func isDiverted(
        _ publisher: UInt64, _ tenant: TenantSlot, _ plan: RoutePlan, _ group: PlanGroup
    ) -> Bool {
        !groupOrder.diversions.isEmpty
            && groupOrder.diversions[diversionKey(tenant, plan, group)]?.contains(publisher) == true
    }

    /// Records that a message goes into the group's queue, and returns the round that its insert
    /// belongs to.
    func divert(
        _ message: borrowing Message, _ plan: RoutePlan, _ group: PlanGroup, groupID: [UInt8]
    ) -> GroupDiversion.Round {
        let key = diversionKey(message.tenant, plan, group)
        // If no member could receive messages directly, ending a round is not urgent.
        let interval =
            group.transientCount == 0
            ? WorkerLimits.diversionIntervalIdle : WorkerLimits.progressIntervalMax
        if let known = groupOrder.diversions[key] {
            if known.interval > interval {
                known.interval = interval
                if !known.isQueryInFlight { scheduleQuery(known) }
            }
            return known.add(message.publisherHash)
        }
        let diversion = GroupDiversion(
            key: key, name: SessionName(tenant: tenants.name(of: message.tenant), clientID: groupID)
        )
        diversion.isUrgent = group.transientCount > 0
        diversion.interval = diversion.isUrgent ? WorkerLimits.progressInterval : interval
        groupOrder.diversions[key] = diversion
        scheduleQuery(diversion)
        return diversion.add(message.publisherHash)
    }

    private func scheduleQuery(_ diversion: GroupDiversion) {
        timers.cancel(diversion.timer)
        let spacing = WorkerLimits.progressQuerySpacing * groupOrder.diversions.count
        diversion.timer = timers.schedule(
            at: now + max(diversion.interval, spacing), token: diversion.key,
            kind: TimerKind.diversion.rawValue)
    }

    func diversionTimerFired(_ key: UInt64) {
        guard let diversion = groupOrder.diversions[key], !isDraining else { return }
        diversion.timer = .none
        if queryProgress(diversion.name, .groupProgress(diversion)) {
            diversion.beginQuery()
        } else {
            scheduleQuery(diversion)
        }
    }

    func progressAnswered(_ diversion: GroupDiversion, _ progress: QueueProgress?) {
        if !diversion.endQuery(progress) {
            diversion.interval = min(diversion.interval * 2, WorkerLimits.diversionIntervalMax)
        } else if diversion.isUrgent {
            diversion.interval = WorkerLimits.progressInterval
        }
        if diversion.isEmpty {
            groupOrder.diversions[diversion.key] = nil
        } else {
            scheduleQuery(diversion)
        }
    }

    // MARK: Busy members on other workers

    @inline(__always)
    func isBusy(_ member: PlanMember) -> Bool {
        !groupOrder.busyMembers.isEmpty
            && groupOrder.busyMembers.contains(
                RemoteMember(address: member.address, token: member.token))
    }

    /// Called after a member has accepted a message from another worker. If the member has no room
    /// for the next one, tells that worker to skip it until `announceRoom` is called.
    func announceIfBusy(_ token: FilterToken, to sender: WorkerAddress) {
        guard let subscriber = filters.subscribers(token).first else { return }
        let session = sessions[pointer: subscriber.session]
        let notified = RemoteMember(address: sender, token: token.rawValue)
        guard !canSendNow(session), let share = session.pointee.cold?.share,
            !share.workersNotifiedBusy.contains(notified)
        else { return }
        share.workersNotifiedBusy.append(notified)
        sendRoom(false, notified)
    }

    /// Tells the workers that skip this member to stop doing so, because it has room again or is
    /// leaving.
    func announceRoom(_ share: ShareState) {
        for notified in share.workersNotifiedBusy { sendRoom(true, notified) }
        share.workersNotifiedBusy = []
    }

    private func sendRoom(_ hasRoom: Bool, _ notified: RemoteMember) {
        guard !cluster.isLost(notified.address.node) else { return }
        sendBuffer.send(.memberRoom, to: notified.address) { writer in
            writer.append(bigEndian: notified.token)
            writer.append(hasRoom ? 1 : 0)
        }
    }

    func receiveMemberRoom(_ body: RawSpan, from sender: WorkerAddress) {
        var reader = ByteReader(body)
        guard let token = try? reader.readUInt64(body), let hasRoom = try? reader.readUInt8(body)
        else {
            metrics.damagedFrames &+= 1
            return
        }
        let member = RemoteMember(address: sender, token: token)
        if hasRoom != 0 {
            groupOrder.busyMembers.remove(member)
        } else {
            groupOrder.busyMembers.insert(member)
        }
    }
}
