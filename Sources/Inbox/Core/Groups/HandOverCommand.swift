import Base

/// Finishes one step of a `HandOver`. It has no effect unless that still begins at `first`.
///
/// The leader sends the command to its home worker with the step's messages. The worker stores them
/// in their groups' inboxes, and then proposes the command without them.
package struct HandOverCommand: Equatable, Sendable {
    /// A message that goes back to a group.
    package struct Message: Equatable, Sendable {
        /// The ID of the group's inbox.
        package var group: [UInt8]
        /// Is the same if another leader repeats the step.
        package var identity: UInt64
        package var record: [UInt8]
    }

    package var session: SessionName
    var first: UInt64
    var end: UInt64
    /// How many entries of the step no group gets.
    var dropped: UInt32
    package var messages: [Message]

    func encode(into writer: inout ByteWriter) {
        session.encode(into: &writer)
        writer.append(bigEndian: first)
        writer.append(bigEndian: end)
        writer.append(bigEndian: dropped)
        writer.append(list16: messages) {
            $0.append(lengthPrefixed16: $1.group)
            $0.append(bigEndian: $1.identity)
            $0.append(bytes32: $1.record)
        }
    }
}

extension HandOverCommand {
    init(_ fields: inout FieldReader) {
        self.init(
            session: SessionName(&fields), first: fields.u64(), end: fields.u64(),
            dropped: fields.u32(),
            messages: fields.list16 {
                Message(group: $0.bytes16(), identity: $0.u64(), record: [UInt8]($0.slice32()))
            })
    }

    /// The step that a message holds, if it holds one that has messages to return.
    package init?(requestIn message: LeaderCommandMessage) {
        guard message.command.dropFirst().first == InboxCommand.Kind.handOver.rawValue,
            case .handOver(let command) = InboxCommand.decode(message.command),
            !command.messages.isEmpty
        else { return nil }
        self = command
    }

    /// What to propose once the groups have the messages.
    package var completion: LeaderCommandMessage {
        var command = self
        command.messages = []
        return LeaderCommandMessage(
            bucket: InboxKeys.bucket(tenant: session.tenant, clientID: session.clientID),
            command: InboxCommand.handOver(command).encoded)
    }
}
