import Base
import Inbox

/// Tells an inbox that the route changes of its intents are complete, or has them retried.
extension WorkerServices {
    /// Schedules a retry for intents that this worker created but could not complete as part of the
    /// connection's request.
    func retryIntentsLater(_ message: IntentReadyMessage) {
        if !message.intents.isEmpty { retryLater(.intents(message)) }
    }

    /// Tells the inbox that the route changes are complete.
    func complete(_ task: IntentTask) {
        let (intents, most) = (task.message.intents, InboxLimits.itemsPerCommandMax)
        guard intents.count <= most else {
            for start in stride(from: 0, to: intents.count, by: most) {
                let part = IntentReadyMessage(
                    session: task.message.session, intents: Array(intents[start...].prefix(most)))
                complete(IntentTask(part, isOwn: task.isOwn))
            }
            return
        }
        let command = CompleteIntentsCommand(
            session: task.message.session,
            intents: task.message.intents.map {
                CompleteIntentsCommand.Completed(
                    number: $0.number, filter: $0.subscription.filter)
            }, isLate: !task.isOwn)
        let isAccepted = propose(
            .inbox, InboxKeys.routingKey(task.message.session), .intentsCompleted(task)
        ) { InboxCommand.completeIntents(command).encode(into: &$0) }
        if !isAccepted { intentsCompleted(task, isDone: false) }
    }

    func intentsCompleted(_ task: IntentTask, isDone: Bool) {
        if !isDone, task.isOwn { retryIntentsLater(task.message) }
    }

    /// Defers the route changes of these filters to a later retry, so that the packet is
    /// acknowledged without waiting for them.
    func deferIntents(_ task: SubscribeTask, _ positions: [Int]) {
        if let intents = task.intents(positions) { retryIntentsLater(intents) }
        for position in positions { task.entries[position].intent = 0 }
    }
}
