import Base
import Dist
import Inbox
import KV
import MQTT
import Policy

/// The member side of shared subscriptions: joining a group, granting it credit, and returning
/// messages to the group when the member's connection ends.
///
/// ```
///   publisher --------------------> transient member with room   assigned: kept until PUBACK
///       \--> group's inbox -lease-> transient member   QoS 1: sent; QoS 2: taken, sent
///                         \-lease-> persistent member  QoS 1: sent; QoS 2: taken, then
///                                                      inserted into its own inbox
/// ```
/// A lease ends with the client's acknowledgement. When a connection ends, its QoS 1 leases and the
/// leases that it has not taken go to other members. Messages that were assigned to it go into the
/// group's inbox, except QoS 2 messages that were already sent [MQTT-4.8.2-4] to [MQTT-4.8.2-6].
///
/// A session that unsubscribes stays a member until its leases have ended. It reports itself as
/// revoked meanwhile, so that new messages go to the other members.
extension GroupHandler {
    // MARK: Joining and leaving

    /// Adds the session to a group, or updates its membership. `task` waits for the response from
    /// the group's inbox.
    func join(_ task: SubscribeTask, _ position: Int, slot: UInt32?, _ session: SessionHandle) {
        let entry = task.entries[position]
        let options = entry.grantedOptions
        session.pointee.cold?.share?.cancelLeaving(filter: entry.filter, slot: slot)
        if let known = session.pointee.cold?.share?.membership(filter: entry.filter) {
            known.options = options
            known.subscriptionID = task.subscriptionID
        } else if !services.hasRoomForRetry {
            // Each membership ends with a leave that is never dropped. A client that repeats its
            // SUBSCRIBE during an outage must not pile those up.
            task.entries[position].code = .implementationSpecificError
            return
        } else {
            // A failing initializer would allocate the object first.
            guard SharedName(entry.filter) != nil else { return }
            let membership = GroupMembership(
                session, tenant: services.tenants.name(of: session.pointee.tenant),
                services.address, services.epoch,
                filter: entry.filter, slot: slot, options: options,
                subscriptionID: task.subscriptionID)
            guard let membership else { return }
            shareState(session).add(membership)
        }
        task.entries[position].joinsAfterRoute = services.tenants.isExclusive(
            entry.filter, session.pointee.tenant)
        if !task.entries[position].joinsAfterRoute { proposeJoin(task, position) }
    }

    func proposeJoin(_ task: SubscribeTask, _ position: Int) {
        guard let session = services.find(task.session),
            let membership = session.pointee.cold?.share?.membership(
                filter: task.entries[position].filter)
        else { return services.deferIntents(task, [position]) }
        task.waiting += 1
        let command = GroupJoinCommand(
            group: membership.group, member: membership.name,
            limits: services.tenants.queuePolicy(session.pointee.tenant).storedLimits.forGroup)
        let isAccepted = services.propose(
            .inbox, membership.routingKey, .groupJoin(task, entry: position)
        ) { InboxCommand.groupJoin(command).encode(into: &$0) }
        if !isAccepted {
            task.waiting -= 1
            task.entries[position].code = .unspecifiedError
        }
    }

    private func shareState(_ session: SessionHandle) -> ShareState {
        let cold = services.coldState(session)
        if let share = cold.share { return share }
        let share = ShareState(session)
        cold.share = share
        session.pointee.setPacing(
            windowMin: services.tenants[session.pointee.tenant].pointee.settings.sendWindowMin)
        groupMembers.armTimer(&services.timers, now: services.now)
        groupMembers.insert(session.ref)
        return share
    }

    /// Grants credit to the joined groups after SUBACK was sent, so that their messages can be
    /// delivered.
    func grantJoined(_ task: SubscribeTask, _ session: SessionHandle) {
        guard let share = session.pointee.cold?.share else { return }
        for entry in task.entries where !entry.code.isFailure {
            guard let membership = share.membership(filter: entry.filter) else { continue }
            if !membership.isGranted { membership.restriction.forgetReported() }
            membership.isGranted = true
            grantGroupCredit(membership, session)
        }
    }

    /// Ends the session's subscription to one group while its connection stays open.
    func leaveGroup(_ filter: [UInt8], _ session: SessionHandle) {
        guard let share = session.pointee.cold?.share,
            let membership = share.membership(filter: filter)
        else { return }
        deliverer.direct.withdrawInvitation(session, .closed)
        share.beginLeaving(membership)
        membership.hasUnsubscribedWithWindow = share.window.size(session) != nil
        router.announceRoom(share)
        router.announce(.backlogEnded, to: share.backlog.takeNotified())
        if membership.hasUnfinishedMessages { grantGroupCredit(membership, session) }
        leaveWhenSettled(membership)
    }

    /// Proposes the leave command after all of the member's takes and acknowledgements. While the
    /// connection is open, it also waits until the client has finished its leases.
    func leaveWhenSettled(_ membership: GroupMembership) {
        membership.isLeaving = true
        guard membership.openTakes == 0, !membership.hasLeft else { return }
        flushAcknowledgements(of: membership)
        if let share = shareState(of: membership),
            share.membership(group: membership.group) === membership
        {
            guard !membership.hasUnfinishedMessages else { return }
            share.finishLeaving(membership)
            membership.hasLeftConnected = services.find(membership.session)?.pointee.phase == .live
        }
        membership.hasLeft = true
        proposeLeave(membership)
    }

    /// The command is skipped if the session has subscribed again, because the new membership has
    /// the same name.
    private func proposeLeave(_ membership: GroupMembership) {
        guard shareState(of: membership)?.membership(group: membership.group) == nil else { return }
        flushAcknowledgements(of: membership)
        let command = GroupLeaveCommand(
            group: membership.group, member: membership.name,
            expectsMember: membership.declaration(services.options) == nil
                ? membership.hasUnsubscribedWithWindow : membership.isForcedOut,
            isConnected: membership.hasLeftConnected)
        let isAccepted = services.propose(.groupLeave(command), about: membership.group) { [self] in
            if $0 == nil { leaveLater(membership) }
        }
        if !isAccepted { leaveLater(membership) }
    }

    private func leaveLater(_ membership: GroupMembership) {
        services.retryLater { [self] in proposeLeave(membership) }
    }

    private func shareState(of membership: GroupMembership) -> ShareState? {
        services.find(membership.session).flatMap { $0.pointee.cold?.share }
    }

    /// Leaves all groups when the connection ends. The member's unfinished messages go to other
    /// members.
    func leaveGroups(_ session: SessionHandle, isForced: Bool) {
        guard let share = session.pointee.cold?.share else { return }
        for membership in share.all { membership.isForcedOut = isForced }
        // A persistent session with unfinished leases stays a member. If it is the last one, its
        // leave would end the group and drop them.
        if session.pointee.windows.isStored {
            for membership in share.leaving
            where share.oldestLease(of: membership) != nil || membership.handedBackCount > 0 {
                membership.isLeaving = false
            }
        }
        groupMembers.remove(session.ref)
        reportIsolatedLeases(share, session)
        router.announceRoom(share)
        router.announce(.backlogEnded, to: share.backlog.takeNotified())
        // Return the messages in the order in which they were sent.
        var runs = share.takeRuns()
        for sequence in share.flights.keys.sorted() {
            while let run = runs.first, run.first < sequence {
                runs = runs.dropFirst()
                endRun(run, session)
            }
            share.flights.removeValue(forKey: sequence).map { endFlight($0) }
        }
        for run in runs { endRun(run, session) }
        for packetID in share.leased.keys.sorted() {
            share.leased.removeValue(forKey: packetID).map { endFlight($0) }
        }
        for number in share.waiting.keys.sorted() { returnQueuedToGroup(number, session) }
        session.pointee.stored.map { services.groupAcknowledgements.addTransferred($0) }
        for membership in services.groupAcknowledgements.close(share) {
            if session.pointee.windows.isStored, !membership.isLeaving {
                sendGroupCredit(membership, session, 0)
            } else {
                leaveWhenSettled(membership)
            }
        }
    }

    /// Returns to its group a message that is still queued, and so unsent.
    func returnQueuedToGroup(_ number: UInt32, _ session: SessionHandle) {
        guard let flight = session.pointee.cold?.share?.takeWaiting(number) else { return }
        if flight.sequence == 0 {
            router.returnToGroup(GroupReturn(flight))
        } else if countIfExpired(flight.record) {
            services.groupAcknowledgements.add(flight.membership, flight.sequence, .acknowledged)
        } else {
            services.groupAcknowledgements.add(flight.membership, flight.sequence, .released)
        }
        flight.record.release()
    }

    private func endFlight(_ flight: SharedInFlightMessage) {
        if flight.sequence == 0, flight.qos == .atLeastOnce {
            router.returnToGroup(GroupReturn(flight))
        }
        flight.record.release()
    }

    /// Returns the batch's unacknowledged messages to the group.
    private func endRun(_ run: SharedInFlightBatch, _ session: SessionHandle) {
        var sequence = run.first
        func giveBack(_ message: inout Message) {
            if session.pointee.windows.outbound.phase(of: sequence) == .awaitsPuback {
                router.returnToGroup(
                    GroupReturn(group: run.membership.group, record: message.record()))
            }
            sequence += 1
        }
        if run.isRecord {
            var message = Message(
                record: run.block.bytes, tenant: session.pointee.tenant, block: run.block)
            giveBack(&message)
        } else {
            EncodedPublishBatch(run.block.bytes).forEach(session.pointee.tenant, giveBack)
        }
        run.block.release()
    }

    // MARK: Credit

    /// Resends the credit of every member, because a credit message may have been lost or the
    /// leader may have changed.
    func regrantGroups(isTimer: Bool, from cell: Int = 0) {
        let slice = groupMembers.slice(
            from: cell, isPeriodic: isTimer, services.sessions, &services.timers, now: services.now)
        for ref in slice {
            services.withSession(ref) { session in
                // Transferred messages may have expired unsent. The client will never acknowledge
                // those, so acknowledge them here.
                if isTimer, let stored = session.pointee.stored, stored.isIdle {
                    services.groupAcknowledgements.addTransferred(stored)
                }
                if isTimer {
                    reviewIsolation(session, elapsedTicks: 1)
                    session.pointee.cold?.share?.window.timerFired(session)
                }
                for membership in session.pointee.cold?.share?.all ?? []
                where membership.isGranted || membership.hasUnfinishedMessages {
                    if isTimer { membership.adjustCreditToRate() }
                    _ = raiseCreditToWindow(membership, session)
                    membership.restriction.parsedFilter = nil
                    if membership.restriction.isOutdated(session.pointee.access) {
                        reviewAccess(membership, ifSubscribable: .full, session)
                    }
                    grantGroupCredit(membership, session, repeatsRefusals: isTimer)
                }
            }
        }
        if isTimer, !groupMembers.isEmpty {
            groupMembers.armTimer(&services.timers, now: services.now)
        }
    }

    /// Tells a new leader what the members hold. From now on they ignore the leases of its
    /// predecessors.
    func claimLeases(_ wanted: OwnerResyncRequest) {
        for session in groupMembers.all(in: services.sessions) {
            for membership in session.pointee.cold?.share?.all ?? []
            where wanted.bounds.contains(membership.routingKey) {
                membership.leader.recordClaim(in: wanted.term)
                guard !membership.claims(services.options).isEmpty else { continue }
                grantGroupCredit(membership, session, claimingIn: wanted)
            }
        }
    }

    /// Sends a member's credit without waiting for the next credit timer, if the member finishes
    /// its leases quickly enough for more credit or has refused a message.
    func updateCredit(_ membership: GroupMembership) {
        guard !membership.hasLeft, let session = services.find(membership.session),
            session.pointee.phase == .live,
            raiseCreditToWindow(membership, session) || membership.raiseCredit()
                || membership.restriction.hasNews
        else { return }
        grantGroupCredit(membership, session)
    }

    private func raiseCreditToWindow(_ membership: GroupMembership, _ session: SessionHandle)
        -> Bool
    {
        let window = session.pointee.cold?.share?.window.size(session)
        return membership.raiseCredit(toWindow: window, services.options)
    }

    func grantGroupCredit(
        _ membership: GroupMembership, _ session: SessionHandle, repeatsRefusals: Bool = false,
        claimingIn resync: OwnerResyncRequest? = nil
    ) {
        guard session.pointee.stored?.awaitsReview != true else { return }
        // A credit of 0 would end the leases that the member holds.
        let credit =
            membership.isGranted ? min(Int(sendWindow(of: session)), membership.creditMax) : 1
        let access = membership.restriction.takeReport(
            isSubscribed: membership.isGranted, repeatsRefusals: repeatsRefusals)
        sendGroupCredit(membership, session, UInt32(credit), access, claimingIn: resync)
        watchDeadline(of: membership, session)
    }

    private func sendGroupCredit(
        _ membership: GroupMembership, _ session: SessionHandle, _ credit: UInt32,
        _ access: GroupMemberAccess? = nil, claimingIn resync: OwnerResyncRequest? = nil
    ) {
        var message = GroupCreditMessage(
            group: membership.group, member: membership.name,
            connectionToken: session.token, credit: credit,
            ownerEpoch: session.pointee.ownerEpoch)
        message.access = access
        if !membership.held.isEmpty { message.clientID = membership.clientID }
        if resync != nil { message.held = membership.claims(services.options) }
        if InboxKeys.isOrderedGroup(membership.group.clientID) {
            message.tag =
                membership.slot.map { MemberTag(services.address, slot: $0) }
                ?? MemberTag(storedClientID: membership.clientID)
        }
        if let resync, credit > 0 {
            return services.respond(to: resync, .groupCredit, key: membership.routingKey) {
                message.encode(into: &$0)
            }
        }
        guard credit == 0 else { return sendGroupCredit(message) }
        membership.finalCredit = message
        sendFinalCredit(of: membership)
    }

    /// Sends the final, zero credit, which ends all of the member's leases. It must not overtake
    /// the member's pending acknowledgements and takes, or those messages would also go to another
    /// member.
    func sendFinalCredit(of membership: GroupMembership) {
        services.groupAcknowledgements.forgetIfSettled(membership)
        guard let finalCredit = membership.finalCredit else { return }
        flushAcknowledgements(of: membership)
        guard membership.openAcknowledgements == 0, membership.openTakes == 0 else { return }
        membership.finalCredit = nil
        sendGroupCredit(finalCredit)
    }

    func sendGroupCredit(_ message: GroupCreditMessage) {
        let key = InboxKeys.routingKey(message.group)
        // During an owner resync, the credit must arrive ahead of this worker's response.
        let leader = services.cluster.creditLeader(at: key, client)
        _ = key.withRawSpan { key in
            client.send(
                .groupCredit, .inbox, key: key, to: leader, sendBuffer: sendBuffer
            ) {
                message.encode(into: &$0)
            }
        }
    }

    /// Restores the group memberships of a resumed persistent session from one page of its
    /// subscriptions, and requests the next page.
    func restoreMemberships(
        _ subscriptions: [StoredSubscription], skip: Int, hasMore: Bool, _ session: SessionHandle
    ) {
        for one in subscriptions where SharedName(one.filter) != nil {
            guard
                let membership = GroupMembership(
                    session, tenant: services.tenants.name(of: session.pointee.tenant),
                    services.address, services.epoch,
                    filter: one.filter, slot: nil,
                    options: SubscriptionOptions(rawValue: one.options),
                    subscriptionID: one.subscriptionID),
                session.pointee.cold?.share?.membership(filter: one.filter) == nil
            else { continue }
            membership.isGranted = true
            shareState(session).add(membership)
            grantGroupCredit(membership, session)
        }
        guard hasMore else { return }
        let next = skip + subscriptions.count
        querySubscriptions(skip: next, session) { [self] page, session in
            restoreMemberships(page.subscriptions, skip: next, hasMore: page.hasMore, session)
        }
    }

    /// Fetches a further page of a resumed session's subscriptions. `handle` is not called if the
    /// query fails or the connection has closed.
    func querySubscriptions(
        skip: Int, _ session: SessionHandle,
        then handle: @escaping (SubscriptionsResponse, SessionHandle) -> Void
    ) {
        let (name, ref) = (services.sessionName(session), session.ref)
        services.query(.subscriptions(name, skip: UInt32(skip)), about: name) {
            [services] response in
            guard let page = response.flatMap(SubscriptionsResponse.decode) else { return }
            services.withSession(ref) { handle(page, $0) }
        }
    }
}
