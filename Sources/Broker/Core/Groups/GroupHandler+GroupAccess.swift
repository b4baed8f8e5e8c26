import Base
import Inbox
import KV
import MQTT
import Policy

/// Skips a member of a shared group that may not read a message. Only the member's worker knows its
/// rules, so the member passes the message on:
///
/// | the message came | the member |
/// |---|---|
/// | directly | does not accept it, and it goes to the group's inbox |
/// | as a lease | refuses it in a credit message, and is not offered it again |
/// | from the inbox, unlogged | returns it, or drops it if the inbox knew of its restriction |
/// | through its own queue (`$oshare`) | returns it to the group's inbox |
extension GroupHandler {
    /// Whether a member may read a message. Unlike `permitsDelivery`, this drops nothing. A denial
    /// is reported to the group's inbox at the end of the turn.
    func mayRead(
        _ message: borrowing Message, _ qos: QoS, _ membership: GroupMembership,
        _ session: SessionHandle
    ) -> Bool {
        guard !accessChecker.isAccessRevoked(session) else { return false }
        guard session.pointee.mayNotReadAll else { return true }
        let isAllowed =
            services.sessions.mounts[session]?.contains(message.topicName) != false
            && accessChecker.authorizeDelivery(
                of: message.topicName, through: parsedFilter(of: membership, session).kind, qos,
                session)
        if !isAllowed,
            membership.restriction.level == .full
                || membership.restriction.isOutdated(session.pointee.access)
        {
            reviewAccess(membership, ifSubscribable: .partial, session)
        }
        return isAllowed
    }

    func parsedFilter(of membership: GroupMembership, _ session: SessionHandle) -> ParsedTopic {
        let parsed =
            membership.restriction.parsedFilter
            ?? accessChecker.syntax(of: session.pointee.tenant).parse(sharedName: membership.filter)
        membership.restriction.parsedFilter = parsed
        return parsed
    }

    /// Determines a member's level of access under the current rules and the review of its
    /// resumed session.
    func reviewAccess(
        _ membership: GroupMembership, ifSubscribable level: GroupMemberAccess.Level,
        _ session: SessionHandle
    ) {
        let qos = membership.options.maximumQoS
        let filter = SharedName(membership.filter)?.filter ?? membership.filter
        let isAllowed =
            session.pointee.access?.reviewedFilters?.denies(filter) != true
            && accessChecker.permits(
                .subscribe, parsedFilter(of: membership, session), qos, session)
        membership.restriction.setLevel(isAllowed ? level : .revoked, under: session.pointee.access)
        services.groupAcknowledgements.mark(membership)
    }

    /// Gives a message from the group's inbox back, or drops it, if the member may not read it or
    /// is not subscribed. Returns whether it did.
    func refusesLease(
        _ entry: PushMessage.Entry, _ qos: QoS, _ membership: GroupMembership,
        _ session: SessionHandle
    ) -> Bool {
        let isUnlogged = entry.sequence == 0
        guard isUnlogged || !membership.held.contains(entry.sequence)
        else { return false }
        return entry.record.withUnsafeBytes { record in
            let message = Message(record: record, tenant: session.pointee.tenant)
            if membership.isGranted, mayRead(message, qos, membership, session) { return false }
            if isUnlogged, entry.flags.isRedelivery, !membership.isGranted {
                services.drop(.groupUnavailable, message, session)
            } else if isUnlogged, entry.flags.isRedelivery {
                // No member has more access. `deliver` would miss a rule that denies the group.
                services.isolation.recordDenial(of: message, to: session, now: services.now)
                services.drop(.noSubPermission, message, session)
            } else if isUnlogged {
                // The inbox must know of the restriction before it chooses a member again.
                grantGroupCredit(membership, session)
                router.returnUnlogged(record, membership.group.clientID)
            } else {
                membership.restriction.refuse(entry.sequence)
                services.groupAcknowledgements.mark(membership)
            }
            return true
        }
    }

    /// Gives a message back that was waiting in the connection's queue when the rules changed, if
    /// the member may no longer read it. Returns whether it did.
    @inline(never)
    func returnIfDenied(
        _ message: borrowing Message, _ queued: QueuedMessage, _ session: SessionHandle
    ) -> Bool {
        guard let membership = session.pointee.cold?.share?.membership(ofWaiting: queued.flight),
            !mayRead(message, queued.qos, membership, session)
        else { return false }
        CoverageMark.waitingMessageReturned.reach()
        returnQueuedToGroup(queued.flight, session)
        return true
    }

    /// Returns an entry of a persistent member's own queue to the ordered group that it came from,
    /// if the member may not read it. Returns whether it did.
    func returnIfDenied(
        _ message: inout Message, _ entry: PushedEntry, mark: UInt32, _ session: SessionHandle
    ) -> Bool {
        let qos = QoS(rawValue: entry.flags.qos) ?? .atMostOnce
        // Only QoS 1 may go to another member if this one may have received it [MQTT-4.8.2-5].
        guard session.pointee.mayNotReadAll,
            !entry.flags.isRedelivery || qos == .atLeastOnce, !router.hasTooManyReturns,
            let membership = session.pointee.cold?.share?.membership(mark: mark),
            !mayRead(message, qos, membership, session)
        else { return false }
        if entry.sequence == 0 {
            grantGroupCredit(membership, session)
            router.returnUnlogged(entry.record, membership.group.clientID)
        } else {
            router.returnToGroup(GroupReturn(group: membership.group, record: message.record()))
        }
        return true
    }
}

extension Session {
    /// Whether its rules or its mount point can keep a message of a group from it.
    @inline(__always)
    var mayNotReadAll: Bool { flags.contains(.checksDelivery) || isMounted }
}
