import Base
import JSONCoding
import Policy

/// The endpoint that checks a draft of a rule set, and tries a client and a topic against it.
/// Nothing is stored.
enum RuleCheckEndpoint {
    static let routes = [
        Route("POST", "/api/v1/rules/check", role: .viewer, scope: .tenant, check).changingNothing
    ]

    private struct Body: Decodable {
        let text, format: String?
        let `try`: RuleQuery.Body?
    }

    static func check(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery("tenant")
        let tenant = try request.tenantOrCluster()
        let (body, caller) = (try request.decode(Body.self), request.caller)
        if body.text != nil { try caller.require(role: .admin) }
        let format = try RuleEndpoint.format(body.format)
        let stored = try request.storedConfiguration().rules(of: tenant)
        let draft = body.text.map { StoredRules(tenant: tenant, format: format, text: $0) }
        let question = try body.try.map { body throws(Problem) in
            try RuleQuery(body, about: tenant, request)
        }
        let inspector = request.inspector
        let result = try await SlowWork.run(for: caller) { () throws(Problem) -> JSONValue in
            var table: AccessTable?
            do throws(Problem) {
                if let draft { table = try RuleEndpoint.checkedTable(draft, caller) }
            } catch {
                return [
                    "valid": .flag(false), "error": located(error.detail), "warnings": .list([]),
                ]
            }
            // A trial of the stored rules uses the compiled ones, and need not parse them again.
            let counted = draft == nil && question == nil ? try? stored?.record.table() : table
            let warnings = table.map {
                inspector.warnings(about: $0, of: tenant, seesCluster: caller.tenant == nil)
            }
            return .fields([
                "valid": .flag(true), "ruleCount": counted.map { .integer($0.rules.count) },
                "warnings": .list(warnings?.map(located) ?? []),
                "trial": question?.answer(draft: table),
            ])
        }
        return .json(result.adding(["revision": stored.map { .number($0.revision) }]))
    }

    /// Takes the line out of a message of the form `rules:LINE: TEXT` or `rules: TEXT`.
    private static func located(_ message: String) -> JSONValue {
        guard message.hasPrefix("rules:") else { return ["text": .text(message)] }
        let rest = message.dropFirst("rules:".count)
        let line = Int(rest.prefix { $0 != ":" })
        let text = String(rest.drop { $0 != " " }.dropFirst())
        return .fields([
            "line": line.map { .integer($0) },
            "text": .text(line == nil ? "the text " + text : text),
        ])
    }
}
