import Base

/// A `deny` rule that changes no decision, although it aims at an earlier `allow` rule: the two
/// overlap, the permission applies to all clients of the denial or to one that it names, and the
/// denial is not strictly wider. Its author believes that it takes something away.
///
/// A permission for fewer clients or fewer topics than the denial is a deliberate exception to it.
/// When in doubt, and beyond `AccessTable.overruledWorkMax`, the search finds nothing.
package struct MisplacedDenial: Sendable {
    /// Bounds the length of an error.
    private static let linesShownMax = 20

    private let rule: AccessRule
    /// The line of the permission.
    package let allowLine: Int

    package var line: Int { rule.line }

    /// In the order of their lines. All can be removed together without changing a decision. Slow
    /// for many rules.
    package static func all(in table: AccessTable) -> [MisplacedDenial] {
        guard table.format == .apus else { return [] }
        var search = Search(table)
        var allowLines: [Int: Int] = [:]
        let lastAllowLine = table.rules.last(where: \.isAllowing)?.line ?? 0
        let isOpenByDefault = table.isDefaultAllow || table.rules.contains(where: \.allowsByDefault)
        let lastDollarLine = table.rules.last(where: \.mayAllowDollarTopics)?.line ?? 0
        return RedundantDenials.find(in: table, budget: AccessTable.overruledWorkMax) { denial in
            // A placeholder in the first level can make a denial match topics that begin with `$`,
            // which no comparison of filters shows.
            let mayMatchMore = denial.filters.contains { pattern in
                pattern.hasMark && pattern.widest == [UInt8(ascii: "#")]
            }
            if mayMatchMore, isOpenByDefault || denial.line < lastAllowLine { return nil }
            // So can a leading wildcard in a denial of publishing, but not in a permission.
            if denial.actions.contains(.publish),
                denial.filters.contains(where: \.startsWithWildcard),
                isOpenByDefault || denial.line < lastDollarLine
            {
                return nil
            }
            guard let (allowLine, open) = search.target(of: denial) else { return nil }
            allowLines[denial.line] = allowLine
            return open
        }.compactMap { rule in allowLines[rule.line].map { Self(rule: rule, allowLine: $0) } }
    }

    /// Throws for the misplaced denials of `table`, except those that are misplaced in `old` too.
    package static func refuse(
        in table: AccessTable, path: String, besides old: @autoclosure () -> AccessTable? = nil
    ) throws(PolicyFileError) {
        var found = all(in: table)
        if !found.isEmpty, let known = old().map(all)?.map(\.rule) {
            found.removeAll { denial in known.contains(where: denial.isSameRule) }
        }
        guard let first = found.first else { return }
        let others = found.dropFirst().prefix(linesShownMax).map { String($0.line) }
        throw PolicyFileError(
            path: path, line: first.line, problem: first.problem,
            remedy: "if line \(first.allowLine) is a deliberate exception, remove this line, which "
                + "changes nothing; otherwise move it above line \(first.allowLine)"
                + (others.isEmpty ? "" : "; further such lines: " + others.joined(separator: ", ")))
    }

    package var problem: String {
        "has no effect, because line \(allowLine) comes first and allows what it denies"
    }

    private func isSameRule(as other: AccessRule) -> Bool {
        var moved = rule
        moved.line = other.line
        return moved == other
    }

    /// Finds the permission at which a denial aims.
    private struct Search {
        private let rules: [AccessRule]
        /// The work that is left, in the unit of `AccessRule.size`.
        private var budget = AccessTable.overruledWorkMax
        /// What the denials of everything deny together, because each action may have its own line.
        private let closedActions: AccessRule.Actions

        init(_ table: AccessTable) {
            rules = table.rules
            closedActions = rules.filter(\.isCatchAll).reduce([.connect]) { $0.union($1.actions) }
        }

        /// The permission's line, and the parts of the denial that no permission surely overrules.
        mutating func target(of denial: AccessRule) -> (line: Int, open: [AccessRule])? {
            guard budget > 0 else { return nil }
            let earlier = rules.prefix { $0.line < denial.line }
            budget -= earlier.count
            let related = earlier.filter { denial.aimed(at: $0) != nil }
            let parts = denial.parts
            let work = related.reduce(0) { $0 + $1.size } * denial.size
            guard work <= budget else { return nil }
            budget -= work
            // A part that is already denied above the permission holds, as its author wants.
            let failing = parts.filter { part in
                !related.prefix { !$0.isAllowing || !$0.allowsSome(of: part) }
                    .contains { !$0.isAllowing && $0.covers(part, in: .apus) }
            }
            let permissions = related.filter(\.isAllowing)
            guard
                let target = permissions.first(where: { permission in
                    failing.contains(where: permission.allowsSome)
                        && (!closes(denial, permission)
                            || isOverruled(denial, by: permission, among: permissions))
                })
            else { return nil }
            // For a name that cannot be substituted, a denial is wider than a permission.
            let open = parts.filter { part in
                part.filters.contains(where: \.hasMark)
                    || !permissions.contains { $0.covers(part, in: .apus) }
            }
            return open.contains(where: \.namesPrefix) ? nil : (target.line, open)
        }

        /// Whether the denial never matches the clients of the permission at which it aims. Many
        /// files end with a denial of everything, so only its exact opposite overrules that.
        private func isOverruled(
            _ denial: AccessRule, by permission: AccessRule, among permissions: [AccessRule]
        ) -> Bool {
            let candidates = denial.isCatchAll ? [permission] : permissions
            return denial.aimed(at: permission)?.parts.allSatisfy { part in
                candidates.contains { $0.covers(part, in: .apus) }
            } == true
        }

        /// Whether the denial covers the whole permission.
        private func closes(_ denial: AccessRule, _ permission: AccessRule) -> Bool {
            if denial.isCatchAll { return closedActions.contains(permission.actions) }
            return permission.parts.allSatisfy { part in
                var substituted = part
                substituted.filters = part.filters.map { FilterPattern(filter: $0.withWildcards) }
                return denial.covers(part, in: .apus) || denial.covers(substituted, in: .apus)
            }
        }
    }
}

extension AccessRule {
    /// This denial for those of its users and client IDs that `rule` names too. Nil unless `rule`
    /// then applies to all its clients.
    fileprivate func aimed(at rule: AccessRule) -> AccessRule? {
        func shared(_ own: [NamePattern], _ others: [NamePattern]) -> [NamePattern] {
            others.isEmpty ? own : own.filter { name in others.contains { $0.covers(name) } }
        }
        var aimed = self
        aimed.users = shared(users, rule.users)
        aimed.clients = shared(clients, rule.clients)
        return rule.appliesToClients(of: aimed) && rule.appliesAtListeners(of: aimed) ? aimed : nil
    }

    fileprivate var isCatchAll: Bool { !isAllowing && deniesEverything && !isLiteral }

    fileprivate var mayAllowDollarTopics: Bool {
        isAllowing && actions.contains(.publish) && filters.contains(where: \.mayStartWithDollar)
    }

    /// Whether this permission matches something that a part of a denial matches.
    fileprivate func allowsSome(of part: AccessRule) -> Bool {
        if covers(part, in: .apus) { return true }
        // The search has already compared the clients.
        guard let denied = part.filters.first else { return actions.contains(part.actions) }
        guard !part.isLiteral, !part.namesPrefix else { return false }
        return parts.contains { own in
            own.actions == part.actions && !own.namesPrefix
                && own.filters.contains { $0.allowsSome(of: denied, for: part.actions) }
                && !part.intersections(with: own, in: .apus).isEmpty
        }
    }
}

extension FilterPattern {
    private var levels: [ArraySlice<UInt8>] {
        bytes.split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false)
    }

    private static func isMark(_ byte: UInt8) -> Bool { (clientMark...tenantMark).contains(byte) }

    fileprivate var startsWithWildcard: Bool {
        bytes.first == UInt8(ascii: "+") || bytes.first == UInt8(ascii: "#")
    }

    fileprivate var mayStartWithDollar: Bool {
        bytes.first.map { $0 == UInt8(ascii: "$") || Self.isMark($0) } ?? false
    }

    /// The filter with `+` for each level that has a placeholder.
    fileprivate var withWildcards: [UInt8] {
        let replaced = levels.map { $0.contains(where: Self.isMark) ? [UInt8(ascii: "+")] : $0 }
        return Array(replaced.joined(separator: [UInt8(ascii: "/")]))
    }

    fileprivate func allowsSome(of denied: FilterPattern, for action: AccessRule.Actions) -> Bool {
        var own = withWildcards
        let other = denied.withWildcards
        // In a denial of publishing, a leading wildcard matches topics that begin with `$` too.
        if action == .publish, own.first == UInt8(ascii: "$"), other.first != own.first {
            own[0] = 0xFF
        }
        return FilterOverlap.overlaps(own.span.bytes, other.span.bytes)
            && zip(levels, denied.levels).allSatisfy { Self.fits($0, $1) && Self.fits($1, $0) }
    }

    /// False if the text around the placeholders of `level` rules out the plain level `other`.
    private static func fits(_ level: ArraySlice<UInt8>, _ other: ArraySlice<UInt8>) -> Bool {
        guard level.contains(where: isMark), !other.contains(where: isMark),
            other != [UInt8(ascii: "+")], other != [UInt8(ascii: "#")]
        else { return true }
        return other.starts(with: level.prefix { !isMark($0) })
            && other.reversed().starts(with: level.reversed().prefix { !isMark($0) })
    }
}
