import Base
import Inbox
import NodeAPI
import Policy

/// Asks the authorizer about the delayed messages that are due.
extension PublishRouter {
    /// Returns nil if the authorizer has been asked. `startDelayed` is then called again.
    func verdict(
        onDelayed message: borrowing Message, _ envelope: MessageEnvelope, _ task: OutboxTask
    )
        -> AccessVerdict?
    {
        let source = task.source
        let earlier = outboxQueues[source.identity]?.checks.removeValue(forKey: source.sequence)
        switch accessChecker.check(message, envelope, isDelayed: true) {
        case .decided(let verdict): return verdict
        case .ask(let client):
            let request: DueCheck
            if let earlier, services.now < earlier.expiresAt {
                request = earlier
            } else {
                request = accessChecker.ask(about: message, of: client)
            }
            guard request.verdict == nil else { return request.verdict }
            request.waiter = (task, message.tenant)
            outboxQueues[source.identity]?.checks[source.sequence] = request
            askAhead(in: source.identity, message.tenant)
            return nil
        }
    }

    /// Asks about the messages that wait behind the one that has started.
    private func askAhead(in outbox: UInt64, _ tenant: TenantSlot) {
        for ready in outboxQueues[outbox]?.queue ?? []
        where outboxQueues[outbox]?.checks[ready.source.sequence] == nil {
            let envelope = MessageEnvelope(ready.record)
            ready.record[envelope.recordOffset...].withUnsafeBytes {
                let message = Message(record: $0, tenant: tenant)
                guard
                    case .ask(let client) = accessChecker.check(message, envelope, isDelayed: true)
                else {
                    return
                }
                let request = accessChecker.ask(about: message, of: client)
                outboxQueues[outbox]?.checks[ready.source.sequence] = request
            }
        }
    }
}
