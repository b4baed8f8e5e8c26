import Base
import JSONCoding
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
            Route("GET", all, role: .viewer, scope: .tenant, list),
            Route("DELETE", all, role: .admin, scope: changeScope, purge),
            Route("POST", all + "/replay", role: .operator, scope: changeScope, replay),
            Route("GET", one, role: .viewer, scope: .tenant, showLetter),
            Route("DELETE", one, role: .admin, scope: changeScope, deleteLetter),
            Route("POST", one + "/replay", role: .operator, scope: changeScope, replayLetter),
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

    private func allowChange(_ request: AdminRequest) throws(Problem) {
        if changeScope == .tenant {
            try request.allowQuery("tenant")
        } else {
            try request.allowQuery()
        }
    }

    private func list(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery("tenant", "limit", "cursor")
        let (first, limit) = (try request.number("cursor", 0...Int.max), try request.limit())
        let page = try await run(request) {
            try $0.page(from: UInt64(first ?? 0), limit: limit)
        }
        return .json(
            JSONValue.fields([
                "items": .list(page.letters.map(Self.json)),
                "cursor": page.next == 0 ? nil : .text("\(page.next)"),
            ]))
    }

    private static func json(_ letter: DeadLetter) -> JSONValue {
        let message = letter.message
        let text = String(validating: message.payload, as: UTF8.self)
        return .fields([
            "id": .text(letter.id), "topic": .text(message.topic.text),
            "publisher": .text(message.clientID.text),
            "publishedAt": JSONValue(message.time), "reason": .text(letter.reason),
            text == nil ? "payloadBase64" : "payload": .text(text ?? message.payload.base64),
            "payloadBytes": .integer(letter.payloadBytes),
            "payloadTruncated": .flag(message.payload.count < letter.payloadBytes),
        ])
    }

    private func showLetter(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery("tenant")
        let letter = try await run(request) {
            try $0.letter(request.parameters[1])
        }
        let message = letter.message
        let properties = AdminProperties(encoded: letter.message.properties)
        let pairs = (properties?.userProperties ?? []).map { pair -> JSONValue in
            ["name": .text(pair.name.text), "value": .text(pair.value.text)]
        }
        return .json(
            Self.json(letter).adding([
                "retain": .flag(message.retain), "userProperties": .list(pairs),
                "keyBase64": message.key.map { .text($0.base64) },
            ]))
    }

    private func deleteLetter(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try await removeLetter(request, replays: false)
    }

    private func replayLetter(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try await removeLetter(request, replays: true)
    }

    private func removeLetter(_ request: AdminRequest, replays: Bool) async throws(Problem)
        -> APIResponse
    {
        try allowChange(request)
        try await run(request) {
            try $0.remove(request.parameters[1], replays: replays)
        }
        return .nothing
    }

    private func purge(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try allowChange(request)
        let count = try await run(request) { try $0.purge() }
        return .json(["purged": .integer(count)] as JSONValue)
    }

    private func replay(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        if changeScope == .tenant {
            try request.allowQuery("tenant", "count")
        } else {
            try request.allowQuery("count")
        }
        let limit = try request.number("count", 1...Int.max) ?? .max
        let counts = try await run(request) {
            try $0.replay(limit: limit)
        }
        return .json(
            JSONValue.fields([
                "replayed": .integer(counts.replayed), "remaining": .integer(counts.remaining),
                "kept": .nonZero(UInt64(counts.kept)),
            ]))
    }
}
