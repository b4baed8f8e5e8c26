import Base

/// Finds what a denial and a permission both apply to. Where that is uncertain, the result is
/// wider than the truth.
extension AccessRule {
    /// Returns forms of this denial that each include all that it takes from `permission`, or none
    /// if it takes nothing. Both rules are `parts` with the same action.
    func intersections(with permission: AccessRule, in format: AccessFormat) -> [AccessRule] {
        guard var common = withConditions(of: permission) else { return [] }
        guard let own = filters.first, let other = permission.filters.first else { return [common] }
        let allowed = actions == .subscribe ? permission.forDeliveries : permission
        common.qosMask &= allowed.qosMask
        common.retain = retain ?? allowed.retain
        let coversDollarTopics = actions == .publish && format == .apus
        guard common.qosMask != 0,
            actions == .subscribe || allowed.retain ?? common.retain == common.retain,
            let topics = own.intersection(with: other, coversDollarTopics: coversDollarTopics)
        else { return [] }
        return (other.hasMark ? [topics, other] : [topics]).map { filter in
            common.filters = [filter]
            return common
        }
    }

    /// This rule for only those clients to which the other applies too. Nil if there are none.
    func withConditions(of other: AccessRule) -> AccessRule? {
        func common<Item>(_ own: [Item], _ others: [Item], _ both: (Item, Item) -> Item?) -> [Item]?
        {
            if own.isEmpty || others.isEmpty { return own + others }
            let found = own.flatMap { item in others.compactMap { both(item, $0) } }
            return found.isEmpty ? nil : found
        }
        guard let users = common(users, other.users, NamePattern.intersection),
            let clients = common(clients, other.clients, NamePattern.intersection),
            let tenants = common(tenants, other.tenants, NamePattern.intersection),
            let listeners = common(listeners, other.listeners, NamePattern.intersection),
            let networks = common(networks, other.networks, IPNetwork.intersection)
        else { return nil }
        var rule = self
        (rule.users, rule.clients, rule.tenants) = (users, clients, tenants)
        (rule.listeners, rule.networks) = (listeners, networks)
        rule.isClientUser = isClientUser || other.isClientUser
        return rule
    }
}

extension AccessRule.NamePattern {
    fileprivate static func intersection(_ denied: Self, _ allowed: Self) -> Self? {
        if denied.covers(allowed) { return allowed }
        if allowed.covers(denied) { return denied }
        guard denied.hasSlash || allowed.hasSlash else { return nil }
        // With a tenant, two spellings can name one user.
        guard case .exact(let first) = denied, case .exact(let second) = allowed else {
            return denied
        }
        let ends = [first, second].map { $0.utf8.reversed().prefix { $0 != UInt8(ascii: "/") } }
        return ends[0].elementsEqual(ends[1]) ? denied : nil
    }
}

extension IPNetwork {
    fileprivate static func intersection(_ first: Self, _ second: Self) -> Self? {
        let (wide, narrow) =
            first.prefixCount <= second.prefixCount ? (first, second) : (second, first)
        return wide.contains(narrow.address) ? narrow : nil
    }
}

extension FilterPattern {
    /// A leading wildcard of `allowed` counts as matching a level with `$`. A denial of `$SYS/#`
    /// above a permission for `#` is common, and misleads nobody.
    fileprivate func intersection(with allowed: FilterPattern, coversDollarTopics: Bool)
        -> FilterPattern?
    {
        let (all, any) = ([UInt8(ascii: "#")][...], [UInt8(ascii: "+")][...])
        var sides = [widest, allowed.widest].map {
            $0.split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false)[...]
        }
        if allowed.bytes.first == UInt8(ascii: "$"), !coversDollarTopics,
            [all, any].contains(bytes.prefix(1))
        {
            return nil
        }
        var levels: [ArraySlice<UInt8>] = []
        while sides[0].first != all, sides[1].first != all, !sides.allSatisfy(\.isEmpty) {
            guard let own = sides[0].popFirst(), let other = sides[1].popFirst(),
                own == other || own == any || other == any
            else { return nil }
            levels.append(own == any ? other : own)
        }
        levels += sides[sides[0].first == all ? 1 : 0]
        return FilterPattern(filter: Array(levels.joined(separator: [UInt8(ascii: "/")])))
    }
}
