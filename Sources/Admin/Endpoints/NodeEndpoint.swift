import Base
import NIOCore
import NodeSetup
import Policy

/// Endpoints about the caller and about the process that receives the request.
enum NodeEndpoint {
    static let routes = [
        Route("GET", "/api/v1/whoami", role: .viewer, scope: .anyKey, whoami),
        Route("POST", "/api/v1/reload", role: .operator, scope: .cluster, reload),
        Route("GET", "/api/v1/log-level", role: .viewer, scope: .cluster, showLogLevel),
        // A high level also silences the audit events.
        Route("PUT", "/api/v1/log-level", role: .admin, scope: .cluster, setLogLevel),
    ]

    private struct Identity: Encodable {
        let name, tenant: String?
        let source: Caller.Source
        let role: APIRole
        let expiresAt: UInt64?
        let tenantFromUsername: Bool
    }

    private struct Levels: Codable {
        let level, events: String?
    }

    static func whoami(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery()
        let caller = request.caller
        return .json(
            Identity(
                name: caller.name.isEmpty ? nil : caller.name, tenant: caller.tenant?.text,
                source: caller.source, role: caller.role, expiresAt: caller.expiresAt?.milliseconds,
                tenantFromUsername: request.inspector.rule.fromUsername))
    }

    static func reload(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery()
        // A promise keeps its first result.
        let promise = request.client.eventLoop.makePromise(of: ReloadOutcome?.self)
        let timer = request.client.eventLoop.scheduleTask(deadline: request.client.deadline) {
            promise.succeed(nil)
        }
        defer { timer.cancel() }
        request.admin.process.reload { promise.succeed($0) }
        switch try? await promise.futureResult.get() {
        case nil: throw Problem(.unknown)
        case .starting: throw Problem(.starting)
        case .busy: throw .busy
        case .finished(let reloaded, let failures, let warnings):
            var body = ["reloaded": reloaded]
            if !warnings.isEmpty { body["warnings"] = warnings }
            guard !failures.isEmpty else { return .json(body) }
            let others = reloaded.isEmpty ? "nothing" : reloaded.joined(separator: "; ")
            request.audit.describe("reloaded: \(others)")
            throw Problem(
                .unprocessableContent, "reloadFailed",
                failures.joined(separator: ". ") + ". Reloaded: \(others).")
        }
    }

    static func showLogLevel(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery()
        return response(request.admin.process.changeLogLevels { _ in })
    }

    static func setLogLevel(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery()
        let body = try request.decode(Levels.self)
        let level = try self.level(body.level, "level")
        let events = try self.level(body.events, "events")
        let levels = request.admin.process.changeLogLevels {
            $0.level = level ?? $0.level
            $0.events = events ?? $0.events
        }
        request.audit.describe("level \(levels.level), events \(levels.events)")
        return response(levels)
    }

    private static func level(_ text: String?, _ name: String) throws(Problem)
        -> Configuration.LogLevel?
    {
        guard let text else { return nil }
        guard let level = Configuration.LogLevel(rawValue: text) else {
            throw .member(name, "debug, info, notice, warning or error")
        }
        return level
    }

    private static func response(_ levels: LogLevels) -> APIResponse {
        .json(Levels(level: levels.level.rawValue, events: levels.events.rawValue))
    }
}
