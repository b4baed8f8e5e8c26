/// A client's user, as the `user=` conditions of one rule set see it.
///
/// `user=ops/root` means `root` of tenant `ops`, but any tenant can have a user named `ops/root`.
/// An `allow` rule matches that user only where the rule cannot mean the tenant. A `deny` rule
/// matches both readings, so the ambiguity never widens access.
struct RuleUser {
    /// The name in the format of the rule set.
    let name: ExactName
    private let client: ClientIdentity
    private let format: AccessFormat
    private let isSetOfOneTenant: Bool

    init(_ client: ClientIdentity, format: AccessFormat, isSetOfOneTenant: Bool) {
        name = ExactName(format.userName(of: client))
        self.client = client
        self.format = format
        self.isSetOfOneTenant = isSetOfOneTenant
    }

    /// The other spellings that a pattern with a slash may match.
    var qualifiedNames: [ExactName] { format == .apus ? client.qualifiedNames : [] }

    func isNamed(by rule: AccessRule) -> Bool {
        rule.users.isEmpty || rule.users.contains { matches($0, of: rule) }
    }

    private func matches(_ pattern: AccessRule.NamePattern, of rule: AccessRule) -> Bool {
        guard format == .apus, pattern.hasSlash else { return pattern.matches(name) }
        guard rule.isAllowing else {
            return pattern.matches(name) || qualifiedNames.contains(where: pattern.matches)
        }
        return pattern.matches(client.qualifiedName)
            || (pattern.matches(name) && !prefixMayBeTenant(in: rule))
    }

    private func prefixMayBeTenant(in rule: AccessRule) -> Bool {
        guard let prefix = TenantName.split(name.text)?.tenant else { return false }
        if isSetOfOneTenant { return prefix == client.tenant }
        guard rule.tenants.isEmpty else {
            return rule.tenants.contains { $0.matches(ExactName(prefix.text)) }
        }
        return client.tenant != .standard || client.login?.prefixNamesTenant == true
    }
}
