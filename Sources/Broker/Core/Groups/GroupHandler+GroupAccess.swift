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
/// | assigned, or directly | does not accept it, and it goes to the group's inbox |
/// | as a lease | refuses it in a credit message, and is not offered it again |
/// | from the inbox, unlogged | returns it, or drops it if the inbox knew of its restriction |
/// | through its own queue | returns it to the group's inbox |
extension GroupHandler {
    /// The verdict on a message that the member gets from its group.
    @inline(__always)
    func verdict(
        on message: inout Message, _ delivery: Delivery, by way: DeliveryWay,
        for membership: GroupMembership, _ session: SessionHandle
    ) -> DeliveryVerdict {
        let verdict = deliverer.verdict(
            on: &message, delivery, by: way, forMember: membership, session)
        // A client whose login is revoked is about to leave the group.
        if let denial = verdict.denial, denial != .loginRevoked { restrict(membership, session) }
        return verdict
    }

    /// Tells the group's inbox at the end of the turn that the member may not read every message.
    @inline(never)
    private func restrict(_ membership: GroupMembership, _ session: SessionHandle) {
        guard
            membership.restriction.level == .full
                || membership.restriction.isOutdated(session.pointee.access)
        else { return }
        reviewAccess(membership, ifSubscribable: .partial, session)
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
                .subscribe, accessChecker.parsedFilter(of: membership, session), qos, session)
        membership.restriction.setLevel(isAllowed ? level : .revoked, under: session.pointee.access)
        services.groupAcknowledgements.mark(membership)
    }

    /// Gives a message from the group's inbox back, or drops it, because the member may not read it
    /// or is not subscribed.
    @inline(never)
    func refuseLease(
        _ message: inout Message, _ entry: PushMessage.Entry, _ membership: GroupMembership,
        _ session: SessionHandle
    ) {
        if entry.sequence != 0 {
            membership.restriction.refuse(entry.sequence)
            services.groupAcknowledgements.mark(membership)
        } else if !entry.flags.isRedelivery {
            // The inbox must know of the restriction before it chooses a member again.
            grantGroupCredit(membership, session)
            entry.record.withUnsafeBytes { router.returnUnlogged($0, membership.group.clientID) }
        } else if membership.isGranted {
            // The inbox knew of the restriction, so no member has more access.
            deliverer.drop(&message, for: .denied, session)
        } else {
            services.drop(.groupUnavailable, message, session)
        }
    }

    /// Returns an entry of a persistent member's own queue, which the member may not read, to the
    /// group that it came from. Returns false if it must be dropped instead.
    func returnDenied(
        _ message: inout Message, _ entry: PushedEntry, to membership: GroupMembership,
        _ session: SessionHandle
    ) -> Bool {
        guard mayReturn(entry) else { return false }
        restrict(membership, session)
        if entry.sequence == 0 {
            grantGroupCredit(membership, session)
            router.returnUnlogged(entry.record, membership.group.clientID)
        } else {
            router.returnToGroup(GroupReturn(group: membership.group, record: message.record()))
        }
        return true
    }
}
