import Base

/// Finds where a draft of a stored rule set and the other sets overrule each other. An action
/// needs every set, which surprises whoever knows of only one. Slow, so never use it on a loop.
package struct RuleSetReview {
    private typealias Tables = [RuleTrial.RuleSet: AccessTable]

    /// A denied example reads a whole set. These limits keep a review within seconds.
    private static let examplesMax = 40
    private static let tenantsMax = 10
    private static let findingsMax = 5

    private let draft: AccessTable
    /// Nil for the cluster's set.
    private let owner: TenantName?
    private let node: AccessInspector
    private let stored: StoredRuleTables

    package init(
        _ draft: AccessTable, of owner: TenantName?, _ node: AccessInspector,
        _ stored: StoredRuleTables
    ) {
        self.draft = draft
        self.owner = owner
        self.node = node
        self.stored = stored
    }

    /// The topics of the other sets are quoted only with `mayQuoteOthers`.
    package func warnings(mayQuoteOthers: Bool) -> [String] {
        let others = otherSets
        guard !others.isEmpty else { return [] }
        var found = stored[owner] == nil ? additions(to: others) : []
        found += others.lazy.flatMap(overruled).prefix(Self.findingsMax)
        if mayQuoteOthers { found += others.lazy.flatMap(overruling).prefix(Self.findingsMax) }
        return found.map(\.description)
    }

    /// Another set, and the tenant whose clients get both it and the draft. Nil is any tenant.
    private struct Other {
        let set: RuleTrial.RuleSet
        let tenant: TenantName?
        let table: AccessTable
    }

    private var ownSet: RuleTrial.RuleSet { owner == nil ? .cluster : .tenant }

    private var otherSets: [Other] {
        let file = node.fileRules.map { [Other(set: .file, tenant: owner, table: $0)] } ?? []
        let owners = owner == nil ? stored.tenants.prefix(Self.tenantsMax).map { $0 } : [nil]
        return file
            + owners.compactMap { (other: TenantName?) in
                stored[other].map {
                    Other(
                        set: other == nil ? .cluster : .tenant, tenant: other ?? owner,
                        table: $0.table)
                }
            }
    }

    private static func name(_ set: RuleTrial.RuleSet, _ tenant: TenantName?) -> String {
        switch set {
        case .file: "the node's rule file"
        case .cluster: "the cluster's rules"
        case .tenant: "the rules of tenant '\(tenant ?? .standard)'"
        }
    }

    /// What the author of a new set must know.
    private func additions(to others: [Other]) -> [PolicyFileError] {
        let names = others.map { Self.name($0.set, $0.tenant) }.joined(separator: " and ")
        let addition = PolicyFileError(
            path: "rules", problem: "is a further rule set beside \(names)",
            remedy: "an action must be allowed by every set, so each can overrule the others")
        let narrowsSubscriptions = others.contains {
            let isPeer = $0.set == .file && owner == nil && draft.format == .mosquitto
            return $0.table.format == .mosquitto && !isPeer
                && ($0.set == .tenant || !draft.isDefaultAllow)
        }
        let narrowing = PolicyFileError(
            path: "rules",
            problem: "refuses broad subscriptions such as #, and pattern lines for names with a "
                + "slash, which mosquitto's format allows only in a single set",
            remedy: "keep only one set if clients rely on either")
        return narrowsSubscriptions ? [addition, narrowing] : [addition]
    }

    /// The permissions of the draft that the other set denies. New rules come first.
    private func overruled(by other: Other) -> [PolicyFileError] {
        let known = Set((stored[owner]?.table.rules ?? []).map(\.outline))
        let rules = draft.rules.reversed()
        let ordered =
            rules.filter { !known.contains($0.outline) }
            + rules.filter { known.contains($0.outline) }
        return findings(in: ordered, draft.format, other) { rule, example in
            guard example.isAllowed(by: [ownSet: draft]) else { return nil }
            let decision = example.decision(of: [other.set: other.table, ownSet: draft])
            guard !decision.isAllowed, decision.set == other.set else { return nil }
            let name = Self.name(other.set, example.tenant)
            let place = decision.line.map { "line \($0)" } ?? "the default"
            return PolicyFileError(
                path: "rules", line: rule.line,
                problem: "allows \(example.action), but \(place) of \(name) overrules that",
                remedy: other.set == .file
                    ? "allow it in that file too, and reload"
                    : "allow it there too, or keep only one set")
        }
    }

    /// The permissions of the other set that hold now, and that the draft takes away.
    private func overruling(_ other: Other) -> [PolicyFileError] {
        var before: Tables = [other.set: other.table]
        before[ownSet] = stored[owner]?.table
        return findings(in: other.table.rules, other.table.format, other) { rule, example in
            guard example.isAllowed(by: before) else { return nil }
            let decision = example.decision(of: [other.set: other.table, ownSet: draft])
            guard !decision.isAllowed else { return nil }
            return PolicyFileError(
                path: "rules", line: decision.set == ownSet ? decision.line : nil,
                problem: "denies \(example.action), and so overrules line \(rule.line) of "
                    + Self.name(other.set, example.tenant),
                remedy: "allow it here too, unless those clients are meant to lose it")
        }
    }

    /// At most one finding for each rule.
    private func findings(
        in rules: [AccessRule], _ format: AccessFormat, _ other: Other,
        _ judge: (AccessRule, RuleExample) -> PolicyFileError?
    ) -> [PolicyFileError] {
        var (found, tried) = ([PolicyFileError](), 0)
        for rule in rules where rule.isAllowing {
            for part in rule.parts {
                guard tried < Self.examplesMax, found.count < Self.findingsMax else { return found }
                guard let example = RuleExample(part, format, tenant: other.tenant, node) else {
                    continue
                }
                tried += 1
                guard let finding = judge(rule, example) else { continue }
                found.append(finding)
                break
            }
        }
        return found
    }
}

extension AccessRule {
    /// Equal for the same rule on another line.
    fileprivate var outline: [[UInt8]] {
        [[actions.rawValue]] + filters.map(\.bytes) + namePatterns.joined().map(\.bytes)
    }
}
