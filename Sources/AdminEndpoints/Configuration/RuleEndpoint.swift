import APIModel
import Admin
import Policy

/// Endpoints for the stored access rules of a tenant or of the whole cluster. A rule set is
/// replaced as a whole, because the order of its rules matters.
enum RuleEndpoint {
    static let routes = [
        Route("GET /api/v1/rules?tenant", .viewer, .tenant, show),
        Route("PUT /api/v1/rules?tenant", .admin, .tenant, put),
        Route("DELETE /api/v1/rules?tenant", .admin, .tenant, delete),
        Route("GET /api/v1/rules/sets?limit&cursor", .viewer, .cluster, list),
        Route("GET /api/v1/rules/file", .viewer, .cluster, showFile),
    ]

    /// Bounds the memory of one page, because each rule set is decoded.
    private static let pageMax = 100

    private static func subject(_ tenant: TenantName?) -> String {
        "the stored rule set of \(tenant.owner)"
    }

    static func list(_ request: AdminRequest) async throws(Problem) -> Output<Page<RulesBody>> {
        return try request.page(of: StoredRules.self, in: .all, limitMax: pageMax) {
            RulesBody($0.record, $0.revision)
        }
    }

    static func show(_ request: AdminRequest) async throws(Problem) -> Output<RulesBody> {
        let tenant = try request.tenantOrCluster()
        let stored = try request.storedConfiguration()
        guard let found = stored.rules(of: tenant) else {
            let other = tenant == nil ? TenantName.standard : nil
            let places = [
                stored.rules(of: other) == nil ? nil : "the rules of \(other.owner)",
                request.inspector.fileRules == nil ? nil : "the node's rule file",
            ].compactMap { $0 }.joined(separator: " and ")
            let hint = places.isEmpty ? "" : "; see \(places)"
            throw Problem(.notFound, "notFound", "\(subject(tenant)) not found\(hint)")
        }
        var view = RulesBody(found.record, found.revision)
        view.text = found.record.text
        return .versioned(view, found.revision)
    }

    static func showFile(_ request: AdminRequest) async throws(Problem) -> Output<RuleFileBody> {
        guard let rules = request.inspector.fileRules, let source = rules.source else {
            throw .notFound("the rule file (authorisation.file) of this node")
        }
        let text = String(decoding: TextFile.utf8(source.text), as: UTF8.self)
        return .json(RuleFileBody(path: source.path, format: rules.format.rawValue, text: text))
    }

    static func put(_ request: AdminRequest, _ input: Input<RulesRequestBody>) async throws(Problem)
        -> Output<RulesBody>
    {
        let tenant = try request.tenantOrCluster()
        let (body, condition) = (try input.decode(), try request.condition(on: .rules(of: tenant)))
        var rules = StoredRules(tenant: tenant, format: try format(body.format), text: body.text)
        if body.locked == true { try request.caller.requireCluster("locking rules") }
        if tenant != nil, body.locked != false { rules.isLocked = request.writesLocked }
        let (caller, inspector) = (request.caller, request.inspector)
        let old = try request.storedConfiguration().rules(of: tenant)?.record
        let keepsIneffective = body.keepIneffective == true
        let (put, warnings) = try await SlowWork.run(for: caller) {
            [rules] () throws(Problem) in
            let table = try checkedTable(rules, caller)
            if !keepsIneffective, let problem = misplacedDenial(in: table, replacing: old) {
                throw .invalidRecord(problem)
            }
            let warnings = inspector.warnings(
                about: table, of: tenant, seesCluster: caller.tenant == nil)
            return (try StoredChange.checkedPut(rules, if: condition), warnings)
        }
        request.audit.describe("\(body.text.utf8.count) bytes of rules for \(tenant.owner)")
        guard let applied = try await request.change([put]) else {
            throw .conditionFailed(subject(tenant))
        }
        var view = RulesBody(rules, applied.revision)
        view.warnings = warnings.nonEmpty
        return applied.response(view)
    }

    static func format(_ name: String?) throws(Problem) -> AccessFormat {
        guard let format = AccessFormat(rawValue: name ?? "apus") else {
            throw .member("format", "one of apus, mosquitto")
        }
        return format
    }

    /// Parses rules that the caller may store. That is slow; see `SlowWork`.
    static func checkedTable(_ rules: StoredRules, _ caller: Caller) throws(Problem) -> AccessTable
    {
        guard rules.text.utf8.count <= rules.bytesMax, let table = try? rules.table() else {
            throw .invalidRecord(rules.problem ?? "the rules are not valid")
        }
        guard !table.isBlank(path: "rules") else {
            throw .invalidRecord(
                "the text has no rules; to deny everything, write 'default deny' in the format apus"
            )
        }
        try checkCost(table.comparisonsMax, caller)
        return table
    }

    /// The error for a new denial without effect. A line that is already stored blocks no change.
    static func misplacedDenial(in table: AccessTable, replacing old: StoredRules?) -> String? {
        do {
            try MisplacedDenial.refuse(in: table, path: "rules", besides: try? old?.table())
            return nil
        } catch {
            return error.description
        }
    }

    /// All tenants share the loops that evaluate rules, so a tenant cannot store slow ones.
    private static func checkCost(_ comparisons: Int, _ caller: Caller) throws(Problem) {
        let limit = StoredLimits.tenantRuleComparisonsMax
        guard let tenant = caller.tenant, comparisons > limit else { return }
        throw Problem(
            .forbidden, "tenantForbidden",
            "one check of these rules can take \(comparisons) comparisons, and a key of tenant "
                + "'\(tenant)' may store rules with up to \(limit); merge deny rules and "
                + "overlapping filters with wildcards, or use a key that has no tenant")
    }

    static func delete(_ request: AdminRequest) async throws(Problem) -> Output<Never> {
        let tenant = try request.tenantOrCluster()
        return try await request.delete(.rules(of: tenant), subject(tenant))
    }
}
