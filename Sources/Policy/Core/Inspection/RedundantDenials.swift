/// Finds the denials of one table that never change a decision.
///
/// A denial matters only if it takes something from a later permission or from the default, and no
/// other rule decides that first. The search goes upwards and ignores what it has found, so all
/// found rules can be removed together. When in doubt, it finds nothing.
struct RedundantDenials {
    private let table: AccessTable
    /// The work that is left, in the unit of `AccessRule.size`.
    private var budget: Int
    /// The indexes of the permissions below the current rule, the nearest last.
    private var permissions: [Int] = []
    private var found: Set<Int> = []
    private let listenerDefaults: [AccessRule]

    /// `parts` returns those parts of a denial that may change a decision, or nil if the denial is
    /// not judged.
    static func find(in table: AccessTable, budget: Int, parts: (AccessRule) -> [AccessRule]?)
        -> [AccessRule]
    {
        var search = Self(
            table: table, budget: budget, listenerDefaults: table.rules.filter(\.allowsByDefault))
        for (index, rule) in table.rules.enumerated().reversed() where search.budget > 0 {
            if rule.isAllowing {
                search.permissions.append(index)
            } else if let parts = parts(rule),
                !parts.contains(where: { search.matters($0, at: index) }), search.budget > 0
            {
                search.found.insert(index)
            }
        }
        return search.found.sorted().map { table.rules[$0] }
    }

    private mutating func matters(_ part: AccessRule, at index: Int) -> Bool {
        var isOpen = false
        for later in permissions.reversed() where !isOpen {
            let permission = table.rules[later]
            budget -= permission.size * part.size
            guard budget > 0 else { return true }
            isOpen = permission.parts.contains { other in
                guard other.actions == part.actions else { return false }
                // Within another set, a denial in mosquitto's format covers `$` topics too.
                let forms = part.intersections(with: other, in: .apus)
                return !forms.isEmpty
                    && !forms.contains { isDecided($0, above: later, allowedAbove: index, index) }
            }
        }
        let isDefaultAllow = table.isDefaultAllow || part.actions == .connect
        budget -= listenerDefaults.count * part.size
        let byDefault = isDefaultAllow ? [part] : listenerDefaults.compactMap(part.withConditions)
        isOpen =
            isOpen
            || byDefault.contains {
                !isDecided($0, above: table.rules.count, allowedAbove: 0, index)
            }
        return isOpen && !isDecided(part, above: index, allowedAbove: 0, index)
    }

    /// Whether one denial above `end` other than `own`, or one permission above `allowedAbove`,
    /// covers the part.
    private mutating func isDecided(
        _ part: AccessRule, above end: Int, allowedAbove: Int, _ own: Int
    ) -> Bool {
        let size = part.size
        for index in 0..<end where budget > 0 {
            let rule = table.rules[index]
            budget -= 1
            guard rule.isAllowing ? index < allowedAbove : index != own && !found.contains(index)
            else { continue }
            budget -= rule.size * size / 2
            if rule.covers(part, in: table.format) { return true }
        }
        return false
    }
}

extension AccessRule {
    /// Many authors end their rules with such a line.
    var deniesEverything: Bool {
        conditionCount == 0 && qosMask == Self.everyQoS && retain == nil
            && filters.contains { $0.bytes == [UInt8(ascii: "#")] }
    }
}
