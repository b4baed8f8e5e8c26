import APIModel
import Admin
import Base
import Policy

/// The endpoint that checks a draft of a rule set, and tries a client and a topic against it.
/// Nothing is stored.
enum RuleCheckEndpoint {
    static let routes = [
        Route("POST /api/v1/rules/check?tenant", .viewer, .tenant, check).changingNothing
    ]

    static func check(_ request: AdminRequest, _ input: Input<RuleCheckRequestBody>)
        async throws(Problem) -> Output<RuleCheckBody>
    {
        let tenant = try request.tenantOrCluster()
        let (body, caller) = (try input.decode(), request.caller)
        if body.text != nil { try caller.require(role: .admin) }
        let format = try RuleEndpoint.format(body.format)
        let stored = try request.storedConfiguration().rules(of: tenant)
        let draft = body.text.map { StoredRules(tenant: tenant, format: format, text: $0) }
        let question = try body.try.map { body throws(Problem) in
            try RuleQuery(body, about: tenant, request)
        }
        let inspector = request.inspector
        var result = try await SlowWork.run(for: caller) { () throws(Problem) -> RuleCheckBody in
            var table: AccessTable?
            do throws(Problem) {
                if let draft { table = try RuleEndpoint.checkedTable(draft, caller) }
            } catch {
                return RuleCheckBody(error: located(error.detail))
            }
            // A trial of the stored rules uses the compiled ones, and need not parse them again.
            let counted = draft == nil && question == nil ? try? stored?.record.table() : table
            let warnings = table.map {
                inspector.warnings(about: $0, of: tenant, seesCluster: caller.tenant == nil)
            }
            let misplaced = table.flatMap {
                RuleEndpoint.misplacedDenial(in: $0, replacing: stored?.record)
            }
            var result = RuleCheckBody(error: misplaced.map(located))
            result.ruleCount = counted?.rules.count
            result.warnings = warnings?.map(located) ?? []
            result.trial = question?.answer(draft: table)
            return result
        }
        result.revision = stored?.revision
        return .json(result)
    }

    /// Takes the line out of a message of the form `rules:LINE: TEXT` or `rules: TEXT`.
    private static func located(_ message: String) -> RuleRemarkBody {
        guard message.hasPrefix("rules:") else { return RuleRemarkBody(line: nil, text: message) }
        let rest = message.dropFirst("rules:".count)
        let line = Int(rest.prefix { $0 != ":" })
        let text = String(rest.drop { $0 != " " }.dropFirst())
        return RuleRemarkBody(line: line, text: line == nil ? "the text " + text : text)
    }
}
