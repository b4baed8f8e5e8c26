import APIModel
import Admin
import Base
import JSONCoding
import NodeSetup
import Policy

/// Endpoints about the caller and about the process that receives the request.
enum NodeEndpoint {
    static let routes = [
        Route("GET /api/v1/whoami", .viewer, .anyKey, whoami),
        Route("POST /api/v1/reload", .operator, .cluster, reload),
        Route("GET /api/v1/log-level", .viewer, .cluster, showLogLevel),
        // A high level also silences the audit events.
        Route("PUT /api/v1/log-level", .admin, .cluster, setLogLevel).neededEarly(for: .repair),
        Route("GET /api/v1/openapi.json", .viewer, .anyKey, openAPI).ignoringQuery,
    ]

    static func openAPI(_ request: AdminRequest) async throws(Problem) -> Output<JSONValue> {
        .bytes(AdminServer.openAPI)
    }

    static func whoami(_ request: AdminRequest) async throws(Problem) -> Output<CallerBody> {
        let caller = request.caller
        return .json(
            CallerBody(
                name: caller.name.nonEmpty, tenant: caller.tenant?.text,
                source: caller.source.rawValue, role: caller.role,
                expiresAt: caller.expiresAt?.milliseconds,
                tenantFromUsername: request.inspector.rule.fromUsername))
    }

    static func reload(_ request: AdminRequest) async throws(Problem) -> Output<ReloadBody> {
        let outcome = FirstValue<ReloadOutcome?>()
        request.admin.process.reload { outcome.set($0) }
        switch await outcome.wait(until: request.client.deadline, fallback: nil) {
        case nil: throw Problem(.unknown)
        case .starting: throw Problem(.starting)
        case .busy: throw .busy
        case .finished(let reloaded, let failures, let warnings):
            let body = ReloadBody(reloaded: reloaded, warnings: warnings.nonEmpty)
            guard !failures.isEmpty else { return .json(body) }
            let others = reloaded.isEmpty ? "nothing" : reloaded.joined(separator: "; ")
            request.audit.describe("reloaded: \(others)")
            throw Problem(
                .unprocessableContent, "reloadFailed",
                failures.joined(separator: ". ") + ". Reloaded: \(others).")
        }
    }

    static func showLogLevel(_ request: AdminRequest) async throws(Problem) -> Output<LogLevelsBody>
    {
        return response(request.admin.process.changeLogLevels { _ in })
    }

    static func setLogLevel(_ request: AdminRequest, _ input: Input<LogLevelChangeBody>)
        async throws(Problem) -> Output<LogLevelsBody>
    {
        let body = try input.decode()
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

    private static func response(_ levels: LogLevels) -> Output<LogLevelsBody> {
        .json(LogLevelsBody(level: levels.level.rawValue, events: levels.events.rawValue))
    }
}
