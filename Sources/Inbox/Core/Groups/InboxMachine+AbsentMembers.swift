import Base
import RangeAPI

/// Keeps a declared group without `keepsWithoutMembers` alive while it waits for clean members that
/// Apus has disconnected, or whose node is lost. From `ClusterVersion.retention` on.
///
/// The wait is the expiry interval of the group's record, so a long outage restarts it once. The
/// group's own route collects messages from the first join until the group ends. If it began only
/// with the wait, it would miss those that are published while the route changes.
extension InboxMachine {
    /// Whether the group is declared, and drops its messages when its members have left.
    private func endsWithMembers(_ index: Int32) -> Bool {
        version.awaitsAbsentMembers
            && sessions[index].pointee.declaration?.keepsWithoutMembers == false
    }

    func awaitsMembers(_ index: Int32) -> Bool { sessions[index].pointee.expiryDeadline != nil }

    /// Whether a group has no member, and has waited for one for longer than a reconnect takes.
    @inline(never)
    func isAbandoned(_ index: Int32) -> Bool {
        guard endsWithMembers(index), extras(index).group.members.isEmpty,
            let since = sessions[index].pointee.offlineSince
        else { return false }
        return time.milliseconds >= since + InboxLimits.groupOverdueMilliseconds
    }

    /// Unlike the wait of the whole group, this lasts although other members are connected. It ends
    /// when space is short, because the messages that those may not read would fill the queue.
    func expectsAnotherMember(_ index: Int32) -> Bool {
        guard endsWithMembers(index), let declared = extras(index).group.declared else {
            return sessions[index].pointee.declaration?.keepsWithoutMembers == true
        }
        // A replica that was loaded cannot know who is absent, so it waits for the whole time.
        let end =
            declared.absenceEnd
            ?? time.advanced(bySeconds: UInt64(InboxLimits.groupAbsenceSeconds)).milliseconds
        let isExpected = time.milliseconds < end && hasRoomToWait(index)
        declared.absenceEnd = isExpected ? end : 0
        if !isExpected, end != 0 { sessions[index].pointee.leases?.examineRefusals() }
        return isExpected
    }

    private func hasRoomToWait(_ index: Int32) -> Bool {
        guard let queue = sessions[index].pointee.queue else { return true }
        return !queue.wasNearlyFull && queue.isBelowHalf(sessions[index].pointee.limits)
    }

    /// Call it before the member is removed.
    func awaitReturn(of member: [UInt8], to index: Int32, _ output: MachineOutput) {
        guard endsWithMembers(index), extras(index).group.hasMember(member) else { return }
        sessions[index].pointee.expirySeconds = InboxLimits.groupAbsenceSeconds
        startExpiryInterval(index, isClosedByStop: true)
        extras(index).group.declared?.absenceEnd = sessions[index].pointee.expiresAt
        putMeta(index, output)
        schedule(index)
    }

    /// Keeps the backlog of an undeclared group for its next member, if `member` is the last one.
    /// The group has no route meanwhile. Call it before the member is removed.
    func awaitSuccessor(of member: [UInt8], in index: Int32) {
        // A persistent member that moves has its backlog of an ordered group in its own queue, and
        // returns it afterwards.
        let mayReturnBacklog =
            version.movesMountPoints && GroupMemberName.isStored(member)
            && InboxKeys.isOrderedGroup(name(index).clientID)
        guard version.keepsLeasesOfLeavers, sessions[index].pointee.declaration == nil,
            extras(index).group.members == [member], backlog(index).messages > 0 || mayReturnBacklog
        else { return }
        sessions[index].pointee.expirySeconds = InboxLimits.groupAbsenceSeconds
        startExpiryInterval(index)
    }

    /// The caller writes the meta row.
    func stopAwaitingMembers(_ index: Int32) {
        sessions[index].pointee.expirySeconds = 0
        sessions[index].pointee.expiresAt = 0
    }

    /// Ends a wait whose deadline has passed. The caller writes the meta row.
    func settleDueGroup(_ index: Int32, _ position: ApplyPosition, _ output: MachineOutput) {
        stopAwaitingMembers(index)
        if extras(index).group.members.isEmpty { lastMemberLeft(index, position, output) }
    }

    // MARK: The group's own route

    /// Whether publishers must store messages for a declared group although they see no member.
    func collectsMessages(_ index: Int32) -> Bool {
        guard endsWithMembers(index) else {
            return sessions[index].pointee.declaration?.keepsWithoutMembers == true
        }
        return awaitsMembers(index) || !extras(index).group.members.isEmpty
    }

    /// While an earlier change of the route is pending, this is left to `groupRouteChanged`.
    func updateGroupRoute(_ index: Int32, _ output: MachineOutput) {
        guard endsWithMembers(index), extras(index).intents.isEmpty else { return }
        setFilters(
            [Array(name(index).clientID.dropFirst())], options: collectsMessages(index) ? 1 : 0,
            of: index, removesOthers: false, output)
        if !extras(index).intents.isEmpty { putCounters(index, output) }
    }

    /// Drops what has arrived since the group ended, and starts the next change of its route.
    func groupRouteChanged(_ index: Int32, _ output: MachineOutput) {
        guard endsWithMembers(index) else { return }
        if !collectsMessages(index) {
            reportDropped(index, .groupEnded, removeQueue(index, output), output)
            putCounters(index, output)
        }
        updateGroupRoute(index, output)
    }

    /// Whether the group still has messages that it kept for disconnected members.
    func hasKeptBacklog(_ index: Int32) -> Bool {
        guard let end = sessions[index].pointee.extras?.group.declared?.keptBacklogEnd,
            let oldest = sessions[index].pointee.queue?.oldestSequence
        else { return false }
        return oldest < end
    }
}
