import Base

/// Finishes one step of a `HandOver`. It has no effect unless that still begins at `first`.
///
/// The leader sends the command to its home worker with the step's messages. The worker stores them
/// in their groups' inboxes, and then proposes the command without them. The first step of a
/// hand-over has no messages: the worker removes the member from its groups, and finds those that
/// end. Neither has the last one, in which it waits until the groups have delivered the messages.
///
/// The status of the result is `ok` while the session has entries to hand over.
package struct HandOverCommand: Equatable, Sendable, WireRecord {
    /// A message that goes back to a group.
    package struct Message: Equatable, Sendable {
        /// The ID of the group's inbox.
        package var group: [UInt8]
        /// Is the same if another leader repeats the step.
        package var identity: UInt64
        package var record: [UInt8]
    }

    /// The origin of the `OutboxSource` of each message with QoS 2. No outbox has it.
    package static var sourceOrigin: UInt64 { 1 }

    package var session: SessionName
    var first: UInt64
    var end: UInt64
    /// How many entries of the step no group gets.
    package var dropped: UInt32
    package var messages: [Message]
    /// The end of the whole hand-over when the step was read.
    var through: UInt64
    /// The groups that the step has found to have ended. They get nothing from later steps.
    package var endedGroups: [[UInt8]] = []
    /// All entries of the step. This and the next two exist from `ClusterVersion.backlogs` on.
    var finished = HandOverBacklog()
    /// In the first and the last step, the groups. In the first, also the session's name in them.
    package var groupsToLeave: [[UInt8]] = []
    package var member: [UInt8] = []

    package var isFirstStep: Bool { !member.isEmpty }
    var isLastStep: Bool { first == end && !isFirstStep }

    package static var blank: Self {
        Self(session: .blank, first: 0, end: 0, dropped: 0, messages: [], through: 0)
    }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&session)
        wire.field(&first)
        wire.field(&end)
        wire.field(&dropped)
        wire.list(&messages, .u16, blank: Message(group: [], identity: 0, record: [])) {
            $0.bytes16(&$1.group)
            $0.field(&$1.identity)
            $0.bytes32(&$1.record)
        }
        wire.field(&through)
        wire.list(&endedGroups, .u16, blank: []) { $0.bytes16(&$1) }
        guard wire.continues(if: !finished.isEmpty || isFirstStep || !groupsToLeave.isEmpty) else {
            return
        }
        wire.field(&finished)
        wire.list(&groupsToLeave, .u16, blank: []) { $0.bytes16(&$1) }
        wire.bytes32(&member)
    }
}

extension HandOverCommand {
    /// A command that changes nothing, and is only proposed for its result.
    package init(probing session: SessionName) {
        self.init(session: session, first: .max, end: .max, dropped: 0, messages: [], through: 0)
    }

    /// The step that a message holds, if it holds one that has work for the worker.
    package init?(requestIn message: LeaderCommandMessage) {
        guard message.command.dropFirst().first == InboxCommand.Kind.handOver.rawValue,
            case .handOver(let command) = InboxCommand.decode(message.command),
            !command.messages.isEmpty || !command.groupsToLeave.isEmpty
        else { return nil }
        self = command
    }

    /// What to propose once the groups have the messages.
    package var completion: LeaderCommandMessage {
        var command = self
        command.messages = []
        command.groupsToLeave = []
        return LeaderCommandMessage(
            bucket: InboxKeys.bucket(tenant: session.tenant, clientID: session.clientID),
            command: InboxCommand.handOver(command).encoded)
    }
}
