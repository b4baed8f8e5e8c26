import Base
import Inbox
import KV
import MQTT
import Policy

/// Carries out the steps of an ended session's hand-over, and makes its client wait for the first.
extension GroupHandler {
    /// Returns the messages that a member's ended session has left.
    func returnToGroups(_ command: HandOverCommand) {
        let step = HandOverStep(command)
        for group in command.groupsToLeave { leave(group, for: step) }
        for message in command.messages {
            let record = message.record.withUnsafeBytes(SharedBlock.copy(of:))
            let group = SessionName(tenant: command.session.tenant, clientID: message.group)
            let task = GroupReturn(group: group, record: record)
            task.step = step
            if Message(record: record.bytes, tenant: TenantSlot(0)).qos == .exactlyOnce {
                task.source = OutboxSource(
                    identity: message.identity, origin: HandOverCommand.sourceOrigin, sequence: 1)
            }
            record.release()
            router.returnToGroup(task)
        }
    }

    /// Removes an ended session from one of the groups of its hand-over.
    private func leave(_ group: [UInt8], for step: HandOverStep) {
        let command = step.leaveCommand(for: group)
        let retry = { [self] in services.retryLater { [self] in leave(group, for: step) } }
        let isAccepted = services.propose(.groupLeave(command), about: command.group) {
            [services] result in
            guard let result else { return retry() }
            let members = NumberResult.decode(result)?.number ?? 0
            if members == 0 { step.recordEnd(of: group) }
            if let completion = step.finishOne() { services.propose(completion) }
        }
        if !isAccepted { retry() }
    }
}
