import Base
import Inbox
import NodeAPI
import NodeServices
import Policy
import Queues
import Sinks

/// What an operator does with the dead letters of a sink, a source or a declared group.
///
/// Each value serves one request, and blocks the thread that uses its channel.
package struct DeadLetterQueue {
    /// Whose letters they are.
    package enum Owner: Sendable {
        /// Only a sink for all tenants needs `tenant`.
        case connector(StoredConnector, tenant: TenantName? = nil)
        case group(StoredGroup)
    }

    private let owner: Owner
    private let subject: String
    private let queue: ManagedQueue
    private let deadline: Instant

    package init(of owner: Owner, _ channel: NodeChannel, deadline: Instant) {
        self.owner = owner
        self.deadline = deadline
        switch owner {
        case .connector(let record, let tenant):
            subject = record.subject
            queue = ManagedQueue(record.deadLetterQueue(of: tenant ?? record.homeTenant), channel)
        case .group(let group):
            subject = group.subject
            queue = ManagedQueue(group.deadLetterQueue, channel)
        }
    }

    package static func run<Value: Sendable>(
        of owner: Owner, on gateway: AdminGateway,
        _ body: @escaping @Sendable (DeadLetterQueue) throws -> Value
    ) async throws(QueueError) -> Value {
        try await NodeChannel.run(on: gateway) { channel in
            let deadline = channel.now + ManagementLimits.operationTime
            return try body(DeadLetterQueue(of: owner, channel, deadline: deadline))
        }
    }

    /// Returns one page, oldest first, and the position of the next; 0 after the last.
    package func page(from first: UInt64, limit: Int) throws(QueueError) -> (
        letters: [DeadLetter], next: UInt64
    ) {
        let page = try queue.peek(from: first, limit: limit)
        return (
            page.previews.map { DeadLetter(SinkMessage($0), payloadBytes: Int($0.payloadBytes)) },
            page.next
        )
    }

    /// Returns a whole letter.
    package func letter(_ id: String) throws(QueueError) -> DeadLetter {
        var first: UInt64 = 0
        repeat {
            guard queue.channel.now < deadline else { throw QueueError(.refused(.busy)) }
            let page = try queue.read(from: first, limit: InboxLimits.listPageMax)
            for (_, message) in page.entries {
                let letter = DeadLetter(message)
                if letter.id == id { return letter }
            }
            first = page.next
        } while first != 0
        throw QueueError(.notFound, "\(subject) has no dead letter with this ID")
    }

    package func remove(_ id: String, replays: Bool) throws(QueueError) {
        let letter = try letter(id)
        defer { updateMetrics() }
        try makeReplay().remove(letter, replays: replays)
    }

    /// Returns the number of letters.
    package func purge() throws(QueueError) -> Int {
        let count = try queue.summary().queuedMessages
        defer { updateMetrics() }
        let response = queue.channel.ask(queue.removal)
        guard response.bytes != nil else { throw QueueError(response) }
        return Int(count)
    }

    /// Queues up to `limit` of the oldest letters again, or publishes received ones.
    package func replay(limit: Int) throws(QueueError) -> ReplayCounts {
        defer { updateMetrics() }
        return try makeReplay().replay(limit: limit)
    }

    /// Stores the letter of a message that an operator skips, even if the letters are full.
    @discardableResult
    func addSkipped(_ message: SinkMessage, cause: String?) throws(QueueError) -> DeadLetter {
        let letter = message.asDeadLetter(
            reason: "an operator has skipped the message" + (cause.map { ": " + $0 } ?? ""))
        guard try queue.appendBeyondLimits([letter], until: deadline) == [true] else {
            throw QueueError(
                .conflict,
                "there is no room for a dead letter; raise limits.queuedBytes or the tenant's quota"
            )
        }
        return DeadLetter(letter)
    }

    /// The supervisor of a quiet sink would count the letters only much later.
    private func updateMetrics() {
        guard case .connector(let record, _) = owner,
            let node = try? ManagedQueue(record.queues[0], queue.channel).summary().owner?.node
        else { return }
        queue.channel.wakeSupervisors(of: record, on: [node])
    }

    private func makeReplay() throws(QueueError) -> LetterReplay {
        switch owner {
        case .connector(let record, _):
            let connector = try ConnectorResend(
                record, in: queue.name.tenant, queue.channel, deadline: deadline)
            return LetterReplay(queue: queue, deadline: deadline, resend: connector.resend)
        case .group(let group):
            let failures = GroupFailures(group, queue.channel)
            return LetterReplay(queue: queue, deadline: deadline, resend: failures.resend)
        }
    }
}
