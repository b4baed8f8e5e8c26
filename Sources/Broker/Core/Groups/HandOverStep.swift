import Inbox

/// Counts the messages of a `HandOverCommand` that have not reached their groups, or the groups
/// that its member has not left. Owned by the home worker of the ended session's range.
///
/// A group ends with its last member, and so do its messages. A later group of the same name must
/// not get the rest of them: its member may be the same client, which has asked for a clean start.
final class HandOverStep {
    private var command: HandOverCommand
    private var openCount: Int

    init(_ command: HandOverCommand) {
        self.command = command
        openCount = command.messages.count + command.groupsToLeave.count
    }

    var session: SessionName { command.session }

    func leaveCommand(for group: [UInt8]) -> GroupLeaveCommand {
        GroupLeaveCommand(
            group: SessionName(tenant: command.session.tenant, clientID: group),
            member: command.member)
    }

    func recordEnd(of group: [UInt8]) {
        if !command.endedGroups.contains(group) { command.endedGroups.append(group) }
    }

    /// Returns whether the group has ended, and then counts one message as dropped.
    func dropsMessage(for group: [UInt8]) -> Bool {
        guard command.endedGroups.contains(group) else { return false }
        command.dropped += 1
        return true
    }

    /// Returns the command to propose after the last message or group.
    func finishOne() -> LeaderCommandMessage? {
        openCount -= 1
        return openCount == 0 ? command.completion : nil
    }
}
