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
            command.isFirstStep
                ? leave(group, for: step) : awaitDelivery(by: name, DeliveryWait(), for: step)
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

    /// Waits until a group has delivered all messages that it has now.
    private func awaitDelivery(by group: SessionName, _ wait: DeliveryWait, for step: HandOverStep)
    {
        // The next leader of the session's range repeats the step.
        guard !services.isDraining else { return }
        let finish = { [services] in
            if let completion = step.finishOne() { services.propose(completion) }
        }
        let retry = { [self] in
            services.retryLater(skipping: wait.nextPause()) { [self] in
                awaitDelivery(by: group, wait, for: step)
            }
        }
        let isSent = router.queryProgress(group) { [services] progress in
            guard let progress else { return retry() }
            if wait.isOver(progress, now: services.now) { return finish() }
            guard wait.isStalled(now: services.now) else { return retry() }
            // A stalled member must not keep the route from a client that has subscribed again.
            let isSent = services.query(.show(step.session), about: step.session) {
                $0.flatMap(SessionSummary.decode)?.subscriptionCount ?? 0 > 0 ? finish() : retry()
            }
            if !isSent { retry() }
        }
        if !isSent { retry() }
    }
}
