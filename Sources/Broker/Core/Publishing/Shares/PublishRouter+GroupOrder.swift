import Base
import Dist
import Inbox
import KV
import MQTT
import Policy

/// Keeps a publisher's messages in order for each member of a `$share` group.
///
/// A message is either assigned to a member or passes through the group's queue, which is
/// slower. Two rules prevent reordering:
/// - A publisher with a message in the queue sends its later ones there too (`GroupDiversion`).
/// - A member on another worker never returns a message for lack of room, because later ones may
///   have reached other members by then. It queues the message and reports that it is busy.
///
/// ```
///  memberRoom:  route token u64 | `MemberRoom` u8
/// ```
extension PublishRouter {
    // MARK: Publishers with messages in the group's queue

    func diversionTimerFired(_ key: UInt64) {
        guard !services.isDraining, let diversion = groupOrder.timerFired(key) else { return }
        let isSent = queryProgress(diversion.name) { [self] in
            groupOrder.endQuery(of: diversion, $0, &services.timers, now: services.now)
            resumePublishers(of: diversion)
        }
        if isSent {
            diversion.beginQuery(now: services.now)
        } else {
            groupOrder.scheduleQuery(diversion, &services.timers, now: services.now)
        }
    }

    /// Pauses a diverted publisher if the group's queue keeps up and its messages could be
    /// assigned to a member; see `DiversionPause`.
    @inline(never)
    func pauseToEndDiversion(_ qos: QoS, _ tenant: TenantSlot, _ plan: RoutePlan, _ index: Int) {
        let group = plan.groups[index]
        guard group.transientCount == group.memberCount,
            let diversion = groupOrder.diversion(tenant, plan, group),
            diversion.pause.isActive(at: services.now),
            let member = peekNextMember(qos, tenant, plan, index).member,
            !FilterToken(member.token).hasSmallWindow
        else { return }
        pausePublisher(toEnd: diversion)
    }

    /// Returns whether the publisher has messages in the queue of the ordered group.
    func pauseIfDiverted(_ message: borrowing Message, toOrdered group: SessionName) -> Bool {
        guard let diversion = groupOrder.diversion(ofOrdered: group, message.tenant),
            diversion.contains(message.publisherHash)
        else { return false }
        pausePublisher(toEnd: diversion)
        return true
    }

    func divert(_ publisher: UInt64, _ tenant: TenantSlot, toOrdered group: SessionName)
        -> GroupDiversion.Round
    {
        groupOrder.divert(publisher, tenant, toOrdered: group, &services.timers, now: services.now)
    }

    private func pausePublisher(toEnd diversion: GroupDiversion) {
        guard diversion.pause.isActive(at: services.now), let reading = services.input.reading
        else { return }
        let publisher = services.sessions[reading]
        // The queue may be waiting for the acknowledgements of a publisher that is a member.
        guard publisher.pointee.cold?.share == nil,
            services.beginYield(publisher, for: .congestedRange)
        else { return }
        if !pausedPublishers.wait(for: diversion) { resumePublishersLater(of: diversion) }
        pausedPublishers.add(publisher.ref, waitingFor: diversion)
    }

    private func resumePublishers(of diversion: GroupDiversion) {
        guard diversion.isEmpty || !diversion.pause.isActive(at: services.now) else { return }
        for publisher in pausedPublishers.remove(waitingFor: diversion) {
            services.input.waitForTurn(publisher)
        }
    }

    /// The pause must also end if the queue does not respond.
    private func resumePublishersLater(of diversion: GroupDiversion) {
        services.retryLater { [self] in
            resumePublishers(of: diversion)
            if pausedPublishers.wait(for: diversion) { resumePublishersLater(of: diversion) }
        }
    }

    // MARK: Busy members on other workers

    /// Called after another worker has offered a member a message. Tells that worker if the member
    /// has a backlog. If the member has no room for the next message or is revoked, tells it to
    /// skip the member until `announceRoom` is called.
    func announceIfBusy(_ token: FilterToken, to sender: WorkerAddress, isDelivered: Bool) {
        guard let subscriber = services.filters.subscribers(token).first else { return }
        let session = services.sessions[subscriber.session]
        guard let share = session.pointee.cold?.share else { return }
        let notified = RemoteMember(address: sender, token: token.rawValue)
        if isDelivered, share.backlog.exists(session, now: services.now),
            share.backlog.announce(to: notified)
        {
            announce(.backlogBegan, to: [notified])
        }
        guard isDelivered ? !acceptsAssignedMessages(session) : share.isRevoked(slot: token.slot),
            !share.workersNotifiedBusy.contains(notified)
        else { return }
        share.workersNotifiedBusy.append(notified)
        announce(.exhausted, to: [notified])
    }

    /// Tells the workers that skip this member to stop doing so, because it has room again or is
    /// leaving.
    func announceRoom(_ share: ShareState) {
        announce(.available, to: share.workersNotifiedBusy)
        share.workersNotifiedBusy = []
    }

    func announce(_ room: MemberRoom, to workers: [RemoteMember]) {
        for notified in workers where !services.cluster.isLost(notified.address.node) {
            sendBuffer.send(.memberRoom, to: notified.address) { writer in
                writer.append(bigEndian: notified.token)
                writer.append(room.rawValue)
            }
        }
    }

    func receiveMemberRoom(_ body: RawSpan, from sender: WorkerAddress) {
        var reader = ByteReader(body)
        guard let token = try? reader.readUInt64(body), let state = try? reader.readUInt8(body),
            let room = MemberRoom(rawValue: state)
        else {
            services.metrics[.damagedFrames] &+= 1
            return
        }
        groupOrder.record(RemoteMember(address: sender, token: token), room)
    }

}
