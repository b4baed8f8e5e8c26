import APIModel
import Base
import Policy
import Queues
import SinkRuntime
import Sinks

/// One entry of the `RequestTable`, and what its task waits for. The task and the connection both
/// hold it, and the entry ends with the last of them. Shared by threads.
final class WaitingRequest: Sendable {
    /// How the wait for a reply has ended.
    enum Outcome: Sendable {
        case reply(SinkMessage)
        case timedOut
        case callerGone
        case nodeStopped
    }

    /// A topic on which the reply may come.
    struct ReplyTopic {
        let name: [UInt8]
        /// Whether the name is exactly that of `ReplyRouter.generateTopic`.
        var isGenerated = false
    }

    /// The owner of the caller's key.
    let owner: RequestTable.Owner
    private let id: UInt64
    private let table: RequestTable
    private let turn = FirstValue<Result<Void, QueueError>>()
    private let ending = FirstValue<Outcome>()

    init(_ id: UInt64, of owner: RequestTable.Owner, in table: RequestTable) {
        self.id = id
        self.owner = owner
        self.table = table
    }

    deinit { table.remove(id) }

    // MARK: The connection

    /// Counts more of the HTTP request. Returns false if there is no room for it.
    func receive(_ byteCount: Int) -> Bool { table.receive(byteCount, id) }

    /// Ends the wait for a reply. The command is still published.
    func hangUp() { ending.set(.callerGone) }

    func respond(isWritten: Bool) { table.respond(id, isWritten: isWritten) }

    // MARK: The task

    /// Subscribes to each topic on which the reply may come. The caller cancels the results.
    func subscribe(
        to topics: [ReplyTopic], correlation: [UInt8], in tenant: TenantName, _ client: AdminClient
    ) throws(Problem) -> [ReplyRouter.Registration] {
        guard table.assign(id, to: tenant) else { throw Problem.requestTableFull }
        let unconfirmed = Guarded(topics.count)
        let confirm: @Sendable () -> Void = { [turn, table] in
            let isLast = unconfirmed.withLock { count in
                count -= 1
                return count == 0
            }
            if isLast { table.turns.wait(in: tenant) { turn.set(.success(())) } }
        }
        var registrations: [ReplyRouter.Registration] = []
        for topic in topics {
            guard
                let registration = table.replies.add(
                    waiter(on: topic.name, correlation: correlation, confirm: confirm),
                    isGenerated: topic.isGenerated, in: tenant, on: client.adminGateway)
            else {
                for earlier in registrations { earlier.cancel() }
                throw Problem.requestTableFull
            }
            registrations.append(registration)
        }
        return registrations
    }

    private func waiter(
        on topic: [UInt8], correlation: [UInt8], confirm: @escaping @Sendable () -> Void
    ) -> ReplyRouter.Waiter {
        ReplyRouter.Waiter(
            topic: topic, correlation: correlation, confirm: confirm,
            offer: { [ending, table, id] reply in
                guard !ending.isSet else { return true }
                guard table.holdReply(of: reply.byteCount, id) else { return ending.isSet }
                ending.set(.reply(reply))
                return true
            },
            fail: { [turn, ending] error in
                turn.set(.failure(error))
                ending.set(.nodeStopped)
            })
    }

    /// Waits until the subscription holds and the tenant may publish another command. That needs no
    /// timer, because the subscription and the earlier publishes have deadlines.
    func beginPublish() async throws(Problem) {
        if case .failure(let error) = await turn.wait() { throw Problem(error) }
    }

    func endPublish(in tenant: TenantName) { table.turns.end(in: tenant) }

    func outcome(by deadline: Instant) async -> Outcome {
        await ending.wait(until: deadline, fallback: .timedOut)
    }
}

extension Problem {
    static let requestTableFull = Problem(
        .serviceUnavailable, "busy",
        "too many requests wait for a reply on this node, and the command was not published; "
            + "retry later, or use another node"
    ).retryAfterOneSecond.endingConnection
}
