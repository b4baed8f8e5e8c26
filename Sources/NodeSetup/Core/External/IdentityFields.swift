/// Where a token or a login callback's response states the user, the tenant and the rules.
///
/// A name that the operator has set is required. If a name is empty, the usual member is read if it
/// is present.
package struct IdentityFields: Equatable, Sendable {
    /// What a list of rules in EMQX's form decides about an action that none of them matches.
    package enum ACLDefault: String, CaseIterable, Sendable {
        case deny
        case allow
    }

    package var user = ""
    package var tenant = ""
    package var rules = ""
    package var areRulesOptional = false
    package var aclDefault = ACLDefault.deny

    /// `suffix` ends the names of the first three options.
    static func rows(suffix: String, userReason: String) -> [OptionRow<Self>] {
        let noun = suffix.lowercased()
        let valid = "a \(noun) name, or a path with dots"
        return [
            .text("user" + suffix, \.user, valid, .reload, userReason),
            .text(
                "tenant" + suffix, \.tenant, valid, .reload,
                "The \(noun) that must hold the tenant. If unset, `tenant` is read if present."),
            .text(
                "rules" + suffix, \.rules, valid, .reload,
                "The \(noun) that must hold access rules, which restrict the client further. If "
                    + "unset, `rules` or EMQX's `acl` is read if present."),
            .flag(
                "rulesOptional", \.areRulesOptional, .reload,
                "Admits logins that lack `rules\(suffix)`, under the operator's rules alone."),
            .choice(
                "aclDefault", \.aclDefault, .reload,
                "For a list of rules in EMQX's form: `allow` leaves actions that no rule matches "
                    + "to the operator's rules."),
        ]
    }
}
