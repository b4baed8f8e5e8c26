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
        for group in command.groupsToLeave {
            let name = SessionName(tenant: command.session.tenant, clientID: group)
            command.isFirstStep ? leave(group, for: step) : awaitDelivery(by: name, for: step)
        }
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

    /// Waits until a group has delivered its messages up to `target`, by default all that it has.
    /// Its members may be offline for long, so the pauses grow with the `attempt`.
    private func awaitDelivery(
        by group: SessionName, through target: UInt64? = nil, attempt: Int = 0,
        for step: HandOverStep
    ) {
        // The next leader of the session's range repeats the step.
        guard !services.isDraining else { return }
        let retry = { [self] (target: UInt64?) in
            services.retryLater(skipping: min(attempt / 4, WorkerLimits.refusedPauseMax)) {
                [self] in
                awaitDelivery(by: group, through: target, attempt: attempt + 1, for: step)
            }
        }
        let isSent = router.queryProgress(group) { [services] progress in
            guard let progress else { return retry(target) }
            let target = target ?? progress.newestSequence
            guard progress.oldestSequence > target else { return retry(target) }
            if let completion = step.finishOne() { services.propose(completion) }
        }
        if !isSent { retry(target) }
    }
}
