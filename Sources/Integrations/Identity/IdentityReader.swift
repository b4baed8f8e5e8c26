import NodeSetup
import Policy

/// Reads the user, the tenant and the rules from a token's claims or a login callback's response.
/// A value that is required and absent, or present and unusable, refuses the login.
struct IdentityReader: Sendable {
    enum Source: Sendable {
        case token
        case callback
        /// A service written for another broker. Its `user`, `tenant` and `rules` may mean
        /// anything, so they are read only if the operator names them.
        case foreignCallback
    }

    let fields: IdentityFields
    let source: Source

    /// The members that are read from a response in Apus's format.
    var paths: [String] {
        [(fields.user, ["user"]), (fields.tenant, ["tenant"]), (fields.rules, ["rules", "acl"])]
            .flatMap { path, usual in path.isEmpty ? usual : [path] }
    }

    func identity(in document: ExactJSON) throws(AuthenticationRefusal) -> ExternalIdentity {
        var identity = try owner(of: document)
        identity.rules = try rules(document)
        return identity
    }

    /// Only the user and the tenant.
    func owner(of document: ExactJSON) throws(AuthenticationRefusal) -> ExternalIdentity {
        ExternalIdentity(
            method: source == .token ? .token : .service, user: try user(document),
            tenant: try tenant(document))
    }

    private func user(_ document: ExactJSON) throws(AuthenticationRefusal) -> String? {
        guard let (name, value) = find(fields.user, or: "user", in: document) else {
            if fields.user.isEmpty { return nil }
            throw refusal(fields.user, "is missing", "user")
        }
        guard let user = value.text else { throw refusal(name, "must be a string", "user") }
        guard !user.isEmpty else { throw refusal(name, "is empty", "user") }
        return user
    }

    private func tenant(_ document: ExactJSON) throws(AuthenticationRefusal) -> StatedTenant {
        guard let (name, value) = find(fields.tenant, or: "tenant", in: document) else {
            if fields.tenant.isEmpty { return .unstated }
            return .missing(source: subject(fields.tenant))
        }
        guard let tenant = value.text else { throw refusal(name, "must be a string", "tenant") }
        return .value(tenant, source: subject(name))
    }

    private func rules(_ document: ExactJSON) throws(AuthenticationRefusal) -> [String]? {
        let own = find(fields.rules, or: "rules", in: document)
        let acl = fields.rules.isEmpty ? usual("acl", in: document) : nil
        guard own == nil || acl == nil else {
            throw refusal("acl", "is present together with 'rules'; name one of them", "rules")
        }
        guard let (name, value) = own ?? acl else {
            if fields.rules.isEmpty || fields.areRulesOptional { return nil }
            throw refusal(fields.rules, "is missing", "rules")
        }
        do {
            return try lines(value)
        } catch {
            throw refusal(name, error.text, "rules")
        }
    }

    private func lines(_ value: ExactJSON) throws(ExactJSONParser.Problem) -> [String] {
        if value.text?.trimmed.isEmpty == true { throw .init("is empty") }
        if let lines = value.texts { return lines }
        if let lists = value.members { return try EMQXRules.lines(lists: lists) }
        guard let items = value.items else { throw .init("must be a list of rules") }
        return try EMQXRules.lines(items, unmatched: fields.aclDefault)
    }

    private func find(
        _ path: String, or usualName: String, in document: ExactJSON
    ) -> (name: String, value: ExactJSON)? {
        guard path.isEmpty else { return document.value(at: path).map { (path, $0) } }
        return source == .foreignCallback ? nil : usual(usualName, in: document)
    }

    /// Web frameworks write `null` for an optional field of a response that has no value.
    private func usual(
        _ name: String, in document: ExactJSON
    ) -> (name: String, value: ExactJSON)? {
        (source == .token ? document[name] : document[name]?.nonNull).map { (name, $0) }
    }

    private func subject(_ name: String) -> String {
        source == .token ? "the token's claim '\(name)'" : "the response's field '\(name)'"
    }

    private func refusal(_ name: String, _ problem: String, _ role: String) -> AuthenticationRefusal
    {
        let option = source == .token ? "jwt.\(role)Claim" : "http.\(role)Field"
        return .badUserOrPassword("\(subject(name)) \(problem)")
            .naming(option: "authentication." + option)
    }
}
