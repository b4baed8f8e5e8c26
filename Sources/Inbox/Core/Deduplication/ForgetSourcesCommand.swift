import Base

/// Deletes the marks of a queue whose messages can no longer be sent again. From
/// `ClusterVersion.budgets` on.
package struct ForgetSourcesCommand: Equatable, Sendable, WireRecord {
    package var session: SessionName
    /// The range time at which the leader asked. `pending` does not cover later messages.
    package var usedBefore: UInt64
    /// The identity at which this slice of the marks starts.
    package var first: UInt64 = 0
    /// Nil in the leader's request. The home worker fills it in before it proposes the command.
    package var pending: PendingSources?

    package static var blank: Self { Self(session: .blank, usedBefore: 0) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&session)
        wire.field(&usedBefore)
        wire.field(&first)
        wire.trailing(&pending)
    }
}

extension ForgetSourcesCommand {
    /// The leader's request that a message holds, if it holds one.
    package init?(requestIn message: LeaderCommandMessage) {
        guard message.command.dropFirst().first == InboxCommand.Kind.forgetSources.rawValue,
            case .forgetSources(let command) = InboxCommand.decode(message.command),
            command.pending == nil
        else { return nil }
        self = command
    }

    /// The message that proposes this request, completed by the result of a survey.
    package func message(with pending: PendingSources) -> LeaderCommandMessage {
        var command = self
        command.pending = pending
        return LeaderCommandMessage(
            bucket: InboxKeys.bucket(tenant: session.tenant, clientID: session.clientID),
            command: InboxCommand.forgetSources(command).encoded)
    }
}
