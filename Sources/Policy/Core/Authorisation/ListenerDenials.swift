import Base

/// What a rule set denies at one listener, to find out whether it replaces the denials of another.
///
/// An `allow` rule before a denial that names the listener is a deliberate exception. Any other
/// denial counts only if no further `allow` rule comes first.
package struct ListenerDenials {
    private let denials: [AccessRule]
    private let permissions: [AccessRule]
    private let isDefaultAllow: Bool
    private let format: AccessFormat

    /// The listener has any of `names`. A missing table allows everything.
    package init(of table: AccessTable?, at names: [String]) {
        var rules = (table?.rules ?? []).filter { names.contains(where: $0.appliesAt) }
        // In mosquitto's format, the order of the lines is not the order of precedence.
        for index in rules.indices { rules[index].line = index }
        denials = rules.filter { !$0.isAllowing }
        permissions = rules.filter(\.isAllowing)
        isDefaultAllow = table?.isDefaultAllow != false || rules.contains(where: \.allowsByDefault)
        format = table?.format ?? .apus
    }

    /// Whether this set denies all that `old` denies with rules that name the listener.
    package func keeps(_ old: ListenerDenials) -> Bool {
        let admitsExceptions = permissions.contains { $0.actions.contains(.connect) }
        // Each search begins at the last match, so that an unchanged order takes linear time.
        var start = 0
        func isKept(_ part: AccessRule) -> Bool {
            func covers(_ rule: AccessRule) -> Bool {
                rule.appliesToClients(of: part)
                    && (rule.actions.contains(.connect) && !admitsExceptions
                        || rule.coversActions(of: part, in: format))
                    && (!rule.listeners.isEmpty || !isPreempted(rule, for: part, since: old))
            }
            let found =
                denials[start...].firstIndex(where: covers) ?? denials.firstIndex(where: covers)
            start = found ?? start
            return found != nil || deniesByDefault(part)
        }
        return old.denials.allSatisfy { $0.listeners.isEmpty || $0.parts.allSatisfy(isKept) }
    }

    /// Whether an `allow` rule for some of `part` precedes `denial`, and did not precede `part`.
    private func isPreempted(_ denial: AccessRule, for part: AccessRule, since old: ListenerDenials)
        -> Bool
    {
        permissions.contains { rule in
            rule.line < denial.line && rule.mayAllowSome(of: part)
                && !old.permissions.contains { $0.line < part.line && $0.hasEffect(of: rule) }
        }
    }

    private func deniesByDefault(_ part: AccessRule) -> Bool {
        !isDefaultAllow && part.actions != .connect
            && !permissions.contains { $0.mayAllowSome(of: part) }
    }
}
