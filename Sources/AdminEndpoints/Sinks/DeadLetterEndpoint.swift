import APIModel
import Admin
import Base
import NodeAPI
import Queues
import SinkRuntime
import Sinks

/// Endpoints for the dead letters of a sink, a source or a declared group.
struct DeadLetterEndpoint {
    /// The path of the owner, with one parameter.
    let ownerPath: String
    /// The scope of the routes that delete or replay letters.
    let changeScope: Route.Scope
    let find: @Sendable (AdminRequest) throws(Problem) -> DeadLetterQueue.Owner

    var routes: [Route] {
        let all = ownerPath + "/dead-letters"
        let one = all + "/{id}"
        return [
            Route("GET \(all)?tenant&limit&cursor", .viewer, .tenant, list),
            Route("DELETE \(all)?tenant", .admin, changeScope, purge),
            Route("POST \(all)/replay?count&tenant", .operator, changeScope, replay),
            Route("GET \(one)?tenant", .viewer, .tenant, showLetter),
            Route("DELETE \(one)?tenant", .admin, changeScope, deleteLetter),
            Route("POST \(one)/replay?tenant", .operator, changeScope, replayLetter),
        ]
    }

    private func run<Value: Sendable>(
        _ request: AdminRequest, _ body: @escaping @Sendable (DeadLetterQueue) throws -> Value
    ) async throws(Problem) -> Value {
        let owner = try find(request)
        do {
            return try await DeadLetterQueue.run(of: owner, on: request.client.adminGateway, body)
        } catch {
            throw Problem(error)
        }
    }

    private func list(_ request: AdminRequest) async throws(Problem) -> Output<Page<DeadLetterBody>>
    {
        let (first, limit) = (try request.number("cursor", 0...Int.max), try request.limit())
        let page = try await run(request) {
            try $0.page(from: UInt64(first ?? 0), limit: limit)
        }
        let items = page.letters.map { DeadLetterBody($0, isDetailed: false) }
        return .json(Page(items, cursor: page.next.nonZero?.description))
    }

    private func showLetter(_ request: AdminRequest) async throws(Problem) -> Output<DeadLetterBody>
    {
        let letter = try await run(request) { try $0.letter(request.parameters[1]) }
        return .json(DeadLetterBody(letter, isDetailed: true))
    }

    private func deleteLetter(_ request: AdminRequest) async throws(Problem) -> Output<Never> {
        try await run(request) { try $0.remove(request.parameters[1], replays: false) }
        return .nothing
    }

    private func replayLetter(_ request: AdminRequest) async throws(Problem) -> Output<Never> {
        try await run(request) { try $0.remove(request.parameters[1], replays: true) }
        return .nothing
    }

    private func purge(_ request: AdminRequest) async throws(Problem) -> Output<DeadLetterPurgeBody>
    {
        let count = try await run(request) { try $0.purge() }
        return .json(DeadLetterPurgeBody(purged: count))
    }

    private func replay(_ request: AdminRequest) async throws(Problem) -> Output<
        DeadLetterReplayBody
    > {
        let limit = try request.number("count", 1...Int.max) ?? .max
        let counts = try await run(request) {
            try $0.replay(limit: limit)
        }
        return .json(
            DeadLetterReplayBody(
                replayed: counts.replayed, remaining: counts.remaining, kept: counts.kept.nonZero))
    }
}
