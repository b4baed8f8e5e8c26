import Base
import Dist
import Inbox
import MQTT
import Policy

/// Executes the intents of sessions that are not connected here. These are route changes that an
/// inbox has recorded but that were not completed, because the session's connection or its node
/// went away.
extension SubscriptionHandler {
    /// Handles an inbox's request to execute incomplete route changes. It is sent by a new leader,
    /// or when a session ends.
    func receiveIntentReady(_ body: RawSpan) {
        guard let message = body.withUnsafeBytes({ IntentReadyMessage.decode($0) }) else {
            services.metrics[.damagedFrames] &+= 1
            return
        }
        carryOut(IntentTask(message, isOwn: false))
    }

    func carryOut(_ task: IntentTask) {
        let message = task.message
        task.waiting = 1
        for (position, intent) in message.intents.enumerated() {
            let route = storedRoute(
                message.session, intent.incarnation, intent.subscription.filter,
                intent.subscription.options & ~StoredSubscription.movedMark,
                intent.subscription.subscriptionID)
            let tenant = message.session.tenant.withRawSpan { TenantName(bytes: $0) }
            let slot =
                intent.isAddition && route.group != nil
                ? tenant.flatMap { services.tenants.register($0) } : nil
            let filter = intent.subscription.filter
            let arrives =
                slot != nil && intent.subscription.options & StoredSubscription.movedMark != 0
            // Any other intent adds a member that the limit has admitted before.
            let membersMax = slot.flatMap {
                arrives || services.tenants.isExclusive(filter, $0)
                    ? services.tenants.membersMax(filter, $0) : nil
            }
            task.waiting += 1
            let operation = Operation.intentRoute(task, arrival: arrives ? Int32(position) : nil)
            let change = RouteChange(
                route, isAddition: intent.isAddition, membersMax: membersMax ?? .max)
            if changeRoute(change, operation) {
                changeMembership(intent, message.session, task)
            } else {
                task.waiting -= 1
                task.hasFailed = true
            }
        }
        intentRouteDone(task, isDone: true)
    }

    /// Updates the member list in a shared group's inbox to match a member's route change.
    private func changeMembership(
        _ intent: IntentReadyMessage.Intent, _ session: SessionName, _ task: IntentTask
    ) {
        // The route of a declared group is not that of a member.
        guard let shared = SharedName(intent.subscription.filter),
            QueueRole(session.clientID).joinsGroups
        else { return }
        let group = shared.inbox(session.tenant)
        let member = GroupMemberName.stored(session.clientID, incarnation: intent.incarnation)
        let hasMoved = intent.subscription.options & StoredSubscription.movedMark != 0
        var command = InboxCommand.groupLeave(
            GroupLeaveCommand(group: group, member: member, expectsMember: hasMoved))
        if intent.isAddition, intent.subscription.options != StoredSubscription.endedMark {
            guard let name = session.tenant.withRawSpan({ TenantName(bytes: $0) }),
                let tenant = services.tenants.register(name)
            else { return }
            let limits = services.tenants.queuePolicy(tenant).storedLimits.forGroup
            var join = GroupJoinCommand(group: group, member: member, limits: limits)
            join.isSole = services.tenants.isExclusive(intent.subscription.filter, tenant)
            command = .groupJoin(join)
        }
        task.waiting += 1
        let isAccepted = services.propose(.inbox, InboxKeys.routingKey(group), .intentRoute(task)) {
            command.encode(into: &$0)
        }
        if !isAccepted {
            task.waiting -= 1
            task.hasFailed = true
        }
    }

    func intentRouteDone(_ task: IntentTask, isDone: Bool) {
        if !isDone { task.hasFailed = true }
        task.waiting -= 1
        guard task.waiting == 0 else { return }
        if task.hasFailed {
            if task.isOwn { services.retryIntentsLater(task.message) }
            return
        }
        services.complete(task)
        if !task.refused.isEmpty { removeRefused(task.refused, of: task.message.session) }
    }

    /// Ends subscriptions that would deliver nothing, as SUBSCRIBE does if a group is full. The
    /// command must follow the one that completes their intents.
    private func removeRefused(_ filters: [[UInt8]], of session: SessionName) {
        let command = UnsubscribeCommand(session: session, ownerEpoch: .none, filters: filters)
        services.propose(.unsubscribe(command), about: session) { _ in }
        guard let name = session.tenant.withRawSpan({ TenantName(bytes: $0) }),
            let tenant = services.tenants.register(name)
        else { return }
        for filter in filters {
            let cause =
                services.tenants.isExclusive(filter, tenant)
                ? EventCause("another session has this exclusive subscription")
                : EventCause("the group is full", "MaxSharedGroupMembers")
            services.events.report(.matchError, tenant) {
                services.record(tenant, session.clientID, because: cause) {
                    .dist(
                        .matchError(
                            filter: String(decoding: filter, as: UTF8.self),
                            receiver: String(decoding: session.clientID, as: UTF8.self),
                            reason: "the subscription could not move to the new mount point"))
                }
            }
        }
    }
}
