import Base
import Dist
import Inbox
import KV
import MQTT
import Policy

/// The publisher side of shared subscriptions: choosing the member of a group that gets a message.
///
/// | group | a message goes to |
/// |---|---|
/// | `$share` | the next member with room, round-robin; else the group's inbox |
/// | `$share`, not in `ClusterWideSharedGroups` | the same, but on this node if it has members |
/// | `$share`, declared | the group's inbox, which applies the strategy |
/// | `$oshare` | the member with the highest hash of (publisher, member), even if it is full |
///
/// If a group stays on this node, and every member with room here has a backlog (`MemberBacklog`),
/// a member on another node that has none is assigned the message. The group's inbox would serve
/// as well, but it is slower.
///
/// If the rotation reaches a persistent member, the message also goes to the group's inbox, whose
/// leader knows which persistent members are online. If a member on another worker has gone, that
/// worker returns the message, which then goes into the group's inbox. The same happens if the
/// member's connection ends before the message is acknowledged. `PublishRouter+GroupOrder` keeps
/// assigned messages from overtaking those in the inbox.
extension PublishRouter {
    func share(
        _ message: inout Message, _ plan: RoutePlan, _ index: Int, _ origin: PublishOrigin,
        _ progress: inout FanOutProgress
    ) {
        let group = plan.groups[index]
        guard group.memberCount > 0 else { return }
        if group.isDeclared {
            guard plan.collects(group) else { return }
            return storeForGroup(&message, plan.inboxID(of: group), origin, &progress)
        }
        // Only these can be in the backlog that an ended member hands over.
        let followsBacklog =
            group.isOrdered && message.qos != .atMostOnce && !origin.mayRepeat(message.qos)
        let member: PlanMember? =
            switch group.kind {
            case .ordered:
                plan.members[
                    plan.orderedMember(of: group, publisherHash: message.publisherHash) {
                        followsBacklog || !$0.hasEnded
                    }]
            case .unordered: assignedMember(message, plan, index, progress)
            }
        if followsBacklog, let member, member.hasEnded || groupOrder.hasDiversions,
            handOvers.take(&message, for: member, of: group, plan, &progress)
        {
            return
        }
        guard let member, !member.hasEnded else {
            return storeForGroup(&message, plan, group, &progress)
        }
        if origin.mayRepeat(message.qos) {
            storeForGroup(
                &message, plan.inboxID(of: group), origin, &progress, tag: plan.tag(of: member))
        } else if member.isStored {
            storeForMember(&message, member, of: group, plan, origin, &progress)
        } else if services.cluster.isLost(member.address.node) {
            storeForGroup(&message, plan, group, &progress)
        } else if member.address != services.address {
            sendToMember(&message, member, plan.inboxID(of: group), &progress)
        } else if !services.callUp({
            $0.deliverToMember(&message, FilterToken(member.token), mayQueue: group.isOrdered)
        }) {
            storeForGroup(&message, plan, group, &progress)
        }
    }

    /// Returns the member of a `$share` group to which the message is assigned, or nil if the
    /// message goes to the group's inbox.
    private func assignedMember(
        _ message: borrowing Message, _ plan: RoutePlan, _ index: Int, _ progress: FanOutProgress
    ) -> PlanMember? {
        let group = plan.groups[index]
        guard services.isLogged(message, progress) else {
            // QoS 0 that is not stored always takes the same path, which keeps it in order.
            guard group.transientCount == group.memberCount else { return nil }
            return nextMember(.atMostOnce, message.tenant, plan, index)
                ?? plan.fallbackMember(of: group, &services.random)
        }
        if progress.origin.mayRepeat(message.qos) { return nil }
        if groupOrder.isDiverted(message.publisherHash, message.tenant, plan, group) {
            pauseToEndDiversion(message.qos, message.tenant, plan, index)
            return nil
        }
        return nextMember(message.qos, message.tenant, plan, index)
    }

    func storeForGroup(
        _ message: inout Message, _ plan: RoutePlan, _ group: PlanGroup,
        _ progress: inout FanOutProgress
    ) {
        let id = plan.inboxID(of: group)
        // Order is kept per QoS level, and QoS 2 from an outbox is never assigned to a member.
        let diverts =
            !group.isOrdered && services.isLogged(message, progress)
            && !progress.origin.mayRepeat(message.qos)
        var round: GroupDiversion.Round?
        if diverts {
            let tenant = message.tenant
            round = groupOrder.divert(
                message, plan, group,
                name: SessionName(tenant: services.tenants.name(of: tenant), clientID: id),
                &services.timers,
                now: services.now)
        }
        storeForGroup(&message, id, progress.origin, &progress, round: round)
    }

    /// Whether the message would be stored in a group's inbox or in a persistent member's inbox. If
    /// so, the caller rejects the message. This is only this worker's view: members on other
    /// workers may still return the message.
    func isForGroupInbox(_ message: inout Message, _ plan: RoutePlan) -> Bool {
        for index in plan.groups.indices where plan.groups[index].memberCount > 0 {
            let group = plan.groups[index]
            if group.isDeclared, plan.collects(group) { return true }
            let member: PlanMember? =
                switch group.kind {
                case .ordered:
                    plan.members[
                        plan.orderedMember(of: group, publisherHash: message.publisherHash)]
                case .unordered:
                    groupOrder.isDiverted(message.publisherHash, message.tenant, plan, group)
                        ? nil : peekNextMember(message.qos, message.tenant, plan, index).member
                }
            guard let member, !member.isStored, !services.cluster.isLost(member.address.node) else {
                // Advance the rotation anyway, or every later message would be rejected because of
                // the same member.
                if !group.isOrdered { _ = nextMember(message.qos, message.tenant, plan, index) }
                return true
            }
            if group.isOrdered, member.address == services.address,
                isFull(FilterToken(member.token), adding: message.record().count)
            {
                return true
            }
        }
        return false
    }

    /// Whether a local member of an ordered group has gone or has no room in its queue.
    private func isFull(_ token: FilterToken, adding size: Int) -> Bool {
        guard let subscriber = services.filters.subscribers(token).first else { return true }
        let session = services.sessions[subscriber.session]
        return !services.tenants.queuePolicy(session.pointee.tenant).accepts(session, adding: size)
    }

    /// Advances the rotation and returns the next member that can take a message. Returns nil if
    /// the rotation reaches a persistent member or no member has room.
    func nextMember(
        _ qos: QoS, _ tenant: TenantSlot, _ plan: RoutePlan, _ index: Int
    ) -> PlanMember? {
        let next = peekNextMember(qos, tenant, plan, index)
        // Only a local member gets several messages in a row. A member on another worker might not
        // have room for them.
        plan.groups[index].turn.give(
            to: next.position, of: next.count, mayRun: next.member?.address == services.address)
        return next.member
    }

    /// Like `nextMember`, but does not advance the rotation. Also returns the member's position and
    /// the number of candidates.
    @inline(__always)
    func peekNextMember(
        _ qos: QoS, _ tenant: TenantSlot, _ plan: RoutePlan, _ index: Int
    ) -> (position: Int, count: Int, member: PlanMember?) {
        let group = plan.groups[index]
        let staysHere =
            group.nodeCount != group.transientCount && group.nodeCount > 0
            && !services.tenants.isClusterWide(plan.string(group.name), tenant)
        let near = Int(staysHere ? group.nodeCount : group.transientCount)
        let count = near + Int(group.memberCount - group.transientCount)
        let first = plan.groups[index].turn.first(of: count, now: services.now)
        var chosen: (position: Int, member: PlanMember)?
        var isBacklogged = false
        for step in 0..<count {
            let position = (first + step) % count
            guard position < near else { return (position, count, nil) }
            let member = plan.members[Int(group.firstMember) + position]
            let token = FilterToken(member.token)
            if member.address == services.address ? !hasRoom(token, qos) : groupOrder.isBusy(member)
            {
                continue
            }
            isBacklogged = staysHere && qos != .atMostOnce && hasBacklog(member)
            if !isBacklogged || chosen == nil { chosen = (position, member) }
            if !isBacklogged { break }
        }
        guard let (position, nearest) = chosen else { return (first, count, nil) }
        let idle =
            isBacklogged ? groupOrder.idleMemberOnOtherNode(plan, group, &services.random) : nil
        let member = idle ?? nearest
        let needsLease =
            member.address != services.address && qos != .atMostOnce
            && FilterToken(member.token).hasSmallWindow
        return (position, count, needsLease ? nil : member)
    }

    @inline(never)
    private func hasBacklog(_ member: PlanMember) -> Bool {
        guard member.address == services.address else { return groupOrder.hasBacklog(member) }
        guard let subscriber = services.filters.subscribers(FilterToken(member.token)).first else {
            return false
        }
        let session = services.sessions[subscriber.session]
        return session.pointee.cold?.share?.backlog.exists(session, now: services.now) == true
    }

    private func hasRoom(_ token: FilterToken, _ qos: QoS) -> Bool {
        guard let subscriber = services.filters.subscribers(token).first else { return false }
        let session = services.sessions[subscriber.session]
        guard session.pointee.phase == .live, !session.pointee.isOutputFull else {
            return false
        }
        if accessChecker.isRevokedMember(session, slot: token.slot) { return false }
        return qos == .atMostOnce || acceptsAssignedMessages(session)
    }

    /// Whether further QoS 1 and 2 messages may be assigned to a member.
    @inline(__always)
    func acceptsAssignedMessages(_ session: SessionHandle) -> Bool {
        services.hasRoom(for: .atLeastOnce, by: .assigned, session)
            && services.hasRoomInWindow(session)
    }

    /// Stores a message in the group's inbox, whose leader finds a member that has room.
    func storeForGroup(
        _ message: inout Message, _ groupID: [UInt8], _ origin: PublishOrigin,
        _ progress: inout FanOutProgress, round: GroupDiversion.Round? = nil, tag: MemberTag = .none
    ) {
        let source = if case .group(let task) = origin { task.source } else { origin.outboxSource }
        groupID.withUnsafeBytes { id in
            // Each member applies its own maximum QoS, subscription identifier and retain option.
            let receiver = StoredReceiver(
                clientID: id, incarnation: 0, maximumQoS: .exactlyOnce, retainAsPublished: true,
                subscriptionIDs: tag == .none ? [] : [tag.rawValue])
            storeShared(&message, receiver, source, &progress, round: round)
        }
    }

    /// Stores a message for one persistent member of an ordered group. The session may also belong
    /// to other groups or have its own subscription. The source identity therefore includes the
    /// group; otherwise this copy would be dropped as a duplicate.
    func storeForMember(
        _ message: inout Message, _ member: PlanMember, of group: PlanGroup, _ plan: RoutePlan,
        _ origin: PublishOrigin, _ progress: inout FanOutProgress
    ) {
        let name = plan.inboxID(of: group)
        var source = origin.outboxSource
        source?.identity &+= name.withUnsafeBytes { BucketHash.hash($0) }
        let returned =
            message.qos == .atMostOnce
            ? nil
            : GroupReturn(
                group: SessionName(
                    tenant: services.tenants.name(of: message.tenant), clientID: name),
                record: message.record())
        returned?.memberIncarnation = member.incarnation
        storeShared(
            &message, plan.receiver(member, inbox: name), source, &progress, returning: returned)
        // The result of such an insert names no group. If the member takes the message, that shows.
        if returned == nil, let tracker = progress.tracker, origin.learnsOfDrops {
            trackers[tracker].pointee.missedGroups += 1
        }
    }

    private func storeShared(
        _ message: inout Message, _ receiver: StoredReceiver, _ source: OutboxSource?,
        _ progress: inout FanOutProgress, returning returned: GroupReturn? = nil,
        round: GroupDiversion.Round? = nil
    ) {
        if nodeLoad.isDiskFull, services.isDroppedOnFullDisk(message, progress) {
            return dropBeforeReceivers(.diskFull, message, 1)
        }
        store(
            &message, CollectionOfOne(receiver), source, &progress, returning: returned,
            round: round)
    }

    // MARK: Members on other workers

    /// ```
    ///  delivery:          as for other receivers, with flag `groupMember`; before the record
    ///                     ordered u8 | group's inbox bytes16
    ///  deliveryReturned:  group's inbox bytes16 | record
    /// ```
    private func sendToMember(
        _ message: inout Message, _ member: PlanMember, _ groupID: [UInt8],
        _ progress: inout FanOutProgress
    ) {
        if !progress.waits, services.isCrowded(member.address) {
            return dropBeforeReceivers(.mailboxFull, message, 1)
        }
        let isOrdered = InboxKeys.isOrderedGroup(groupID)
        // A QoS 2 message that the member may have received must not go to another member
        // [MQTT-4.8.2-5].
        let mayReturn = member.address.node != services.address.node && message.qos == .atLeastOnce
        let returned =
            mayReturn
            ? GroupReturn(
                group: SessionName(
                    tenant: services.tenants.name(of: message.tenant), clientID: groupID),
                record: message.record()) : nil
        let isAttached = services.attachIfLarge(&message, to: member.address)
        // A slow member delays the acknowledgement, until which the record is kept.
        if isAttached, mayReturn {
            services.output.memory.charge(message.record(), to: message.tenant)
        }
        withUnsafePointer(to: member.token) { token in
            sendDelivery(
                UnsafeBufferPointer(start: token, count: 1), to: member.address,
                flags: .groupMember,
                count: 1, &progress, returning: returned
            ) { writer in
                writer.append(isOrdered ? 1 : 0)
                writer.append(lengthPrefixed16: groupID)
                if !isAttached { message.appendRecord(into: &writer) }
            }
        }
    }

    /// Handles another worker's delivery to a local member. If the member cannot take the message,
    /// the message is returned.
    func receiveSharedDelivery(
        _ body: RawSpan, _ reader: inout ByteReader, _ token: UInt64, _ attached: SharedBlock?,
        isAwaited: Bool, from sender: WorkerAddress
    ) throws(ByteShortage) {
        let isOrdered = try reader.readUInt8(body) != 0
        let nameSize = Int(try reader.readUInt16(body))
        let name = try reader.take(nameSize)
        let record = attached?.bytes ?? body.extracting(reader.offset..<reader.end).borrowedBytes
        try checkRecord(RawSpan(_unsafeBytes: record), from: sender)
        body.withUnsafeBytes { bytes in
            var message = Message(record: record, tenant: TenantSlot(0), block: attached)
            let isDelivered = services.callUp {
                $0.deliverToMember(&message, FilterToken(token), mayQueue: true)
            }
            guard isAwaited else {
                if !isDelivered { returnUnlogged(record, [UInt8](bytes[name.range])) }
                return
            }
            if !isOrdered {
                announceIfBusy(FilterToken(token), to: sender, isDelivered: isDelivered)
            }
            if isDelivered { return acknowledgeDelivery(.now, to: sender) }
            services.metrics.deliveriesReturned &+= 1
            // Acknowledge earlier deliveries first, because the sender matches acknowledgements by
            // counting.
            if let count = awaited.takeReceived(from: sender) {
                sendBuffer.send(.deliveryDone, to: sender) { $0.append(bigEndian: count) }
            }
            sendBuffer.send(.deliveryReturned, to: sender) {
                $0.append(bigEndian: UInt16(name.count))
                $0.append(UnsafeRawBufferPointer(rebasing: bytes[name.range]))
                $0.append(record)
            }
        }
    }

    /// Passes a QoS 0 message that a member cannot take to its group. The group either
    /// delivers it or drops and counts it.
    func returnUnlogged(_ record: UnsafeRawBufferPointer, _ group: [UInt8]) {
        var message = Message(record: record, tenant: TenantSlot(0))
        guard let tenant = services.tenants.register(tenantOf: message) else { return }
        message.tenant = tenant
        var progress = FanOutProgress(origin: .none, waits: false)
        storeForGroup(&message, group, .none, &progress)
    }

    /// Handles a delivery that another worker has returned. The message goes into the group's
    /// inbox, as part of the same publish.
    func receiveDeliveryReturned(_ body: RawSpan, from sender: WorkerAddress) {
        guard let tracker = awaited.removeFirst(from: sender) else { return }
        var reader = ByteReader(body)
        do throws(ByteShortage) {
            let nameSize = Int(try reader.readUInt16(body))
            let name = try reader.take(nameSize)
            try checkRecord(body.extracting(reader.offset..<reader.end), from: sender)
            body.withUnsafeBytes { bytes in
                var message = Message(
                    record: UnsafeRawBufferPointer(rebasing: bytes[reader.offset...]),
                    tenant: TenantSlot(0))
                returnToGroup(&message, [UInt8](bytes[name.range]), of: tracker)
            }
            fanOutLegDone(tracker)
        } catch {
            services.metrics[.damagedFrames] &+= 1
            fanOutLegFailed(tracker, .unknown)
        }
    }

    /// Returns a message to its group because the member's node has died or its session has ended.
    func returnToGroup(
        _ task: GroupReturn, of tracker: TrackerRef, round: GroupDiversion.Round? = nil
    ) {
        if round == nil { services.metrics.groupReturns &+= 1 }
        var message = Message(
            record: task.record.bytes, tenant: TenantSlot(0), block: task.record)
        returnToGroup(&message, task.group.clientID, of: tracker, round: round)
    }

    /// Makes the publish wait for the group's inbox instead of the member. Rejects the publish if
    /// the disk is full.
    private func returnToGroup(
        _ message: inout Message, _ groupID: [UInt8], of tracker: TrackerRef,
        round: GroupDiversion.Round? = nil
    ) {
        guard let tenant = services.tenants.register(tenantOf: message) else { return }
        message.tenant = tenant
        let publish = trackers[tracker]
        if nodeLoad.isDiskFull, !publish.pointee.origin.isStored {
            publish.pointee.outcome = .refused(.quotaExceeded)
            return
        }
        var progress = FanOutProgress(origin: publish.pointee.origin, waits: true)
        progress.tracker = tracker
        let tag = MemberTag(returning: message.publisherHash, to: groupID)
        storeForGroup(&message, groupID, progress.origin, &progress, round: round, tag: tag)
    }

    /// Keeps sent messages for the group until the member has acknowledged them. Once their size
    /// reaches the queue's byte limit, further messages go to other members.
    @inline(__always)
    func keep(_ run: SharedInFlightBatch, _ share: ShareState, _ session: SessionHandle) {
        share.append(run)
        let policy = services.tenants.queuePolicy(session.pointee.tenant)
        if share.runBytes >= policy.sharedBytesMax { share.refreshIsFull(session, policy) }
    }
}

extension PlanGroup {
    var isOrdered: Bool {
        switch kind {
        case .ordered: true
        case .unordered: false
        }
    }
}
