import Base

/// The rules of a large table, arranged so that neither a CONNECT nor a check reads them all.
///
/// Rules that apply to the same clients form a group, whose patterns have their own trees in one
/// `PatternTrie`. A client's permissions are only the list of its groups; see `IndexedRules`.
/// Immutable, and shared by all clients and loops. Its size is proportional to that of the rules.
final class RuleIndex: Sendable {
    /// What is known about the rules of one group.
    struct Group: Sendable {
        var publish = PatternTrie.Tree()
        var subscribe = PatternTrie.Tree()
        /// The subscribe patterns whose overlap with a filter matters: the denying ones, and in
        /// mosquitto's format all.
        var overlap = PatternTrie.Tree()
        var firstConnect: Int?
        var allowsByDefault = false
        var hasSubscribeRules = false
        var denied: AccessRule.Actions = []
        /// The sum of `AccessRule.size`.
        var size = 0
        /// The most work for one CONNECT or check, in the unit of `PatternTrie.Tree`.
        var cost = 0
    }

    /// Everything that `AccessRule.applies` reads. Names are bytes, because equal strings can be
    /// different prefixes.
    private struct Conditions: Hashable {
        /// The patterns for users, clients and tenants.
        let names: [[[UInt8]]]
        let networks: [IPNetwork]
        let listeners: [[UInt8]]
        let isClientUser: Bool
        let allowsAtListener: Bool
        /// See `RuleUser`.
        let allowsQualifiedUser: Bool
        var pattern: [UInt8] = []

        init(_ rule: AccessRule) {
            names = rule.namePatterns.map { $0.map(\.bytes) }
            networks = rule.networks
            listeners = rule.listeners.map(\.bytes)
            isClientUser = rule.isClientUser
            allowsAtListener = rule.isAllowing && !rule.listeners.isEmpty
            allowsQualifiedUser = rule.isAllowing && rule.users.contains(where: \.hasSlash)
            if rule.isMosquittoPattern, let bytes = rule.filters.first?.bytes {
                pattern = [
                    rule.isAllowing ? 1 : 0, bytes.contains(FilterPattern.userMark) ? 1 : 0,
                    min(bytes.first ?? 0, FilterPattern.tenantMark),
                ]
            }
        }
    }

    let rules: [AccessRule]
    let trie: PatternTrie
    let groups: [Group]
    /// The indexes of each group's rules, in ascending order.
    let numbers: [[Int]]
    /// Those of them that name a prefix, by group. Empty unless some rule denies a prefix.
    let prefixNumbers: [Int: [Int]]
    /// For users, clients and tenants. A group is in one of them or in `unnamed`.
    private let names: [RuleNameIndex]
    private let unnamed: [Int]

    init(_ rules: [AccessRule], format: AccessFormat) {
        var trie = PatternTrie()
        var positions: [Conditions: Int] = [:]
        var (numbers, conditions, rows) = ([[Int]](), [Conditions](), [Range<Int32>]())
        for (number, rule) in rules.enumerated() {
            rows.append(trie.addRows(of: rule, number: number))
            let key = Conditions(rule)
            if let position = positions[key] {
                numbers[position].append(number)
            } else {
                positions[key] = numbers.count
                numbers.append([number])
                conditions.append(key)
            }
        }
        var groups = numbers.map { Self.group($0, of: rules, rows: rows, format, &trie) }
        var prefixNumbers: [Int: [Int]] = [:]
        for group in rules.contains(where: \.deniesPrefix) ? numbers.indices : 0..<0 {
            // `PrefixRules` reads them all.
            for number in numbers[group] where rules[number].namesPrefix {
                prefixNumbers[group, default: []].append(number)
                groups[group].cost += rules[number].filters.count * PatternTrie.rowCost
            }
        }
        self.groups = groups
        self.prefixNumbers = prefixNumbers
        var (names, unnamed) = ([RuleNameIndex](repeating: RuleNameIndex(), count: 3), [Int]())
        for (group, side) in Self.rarestSides(conditions).enumerated() {
            if let side {
                names[side].add(group, for: rules[numbers[group][0]].namePatterns[side])
            } else {
                unnamed.append(group)
            }
        }
        self.rules = rules
        self.trie = trie
        self.numbers = numbers
        self.names = names
        self.unnamed = unnamed
    }

    private static func group(
        _ numbers: [Int], of rules: [AccessRule], rows: [Range<Int32>], _ format: AccessFormat,
        _ trie: inout PatternTrie
    ) -> Group {
        func members(_ isMember: (AccessRule) -> Bool) -> [Int32] {
            numbers.filter { isMember(rules[$0]) }.flatMap { rows[$0] }
        }
        var group = Group()
        group.publish = trie.addTree(of: members { $0.actions.contains(.publish) })
        group.subscribe = trie.addTree(of: members { $0.actions.contains(.subscribe) })
        group.overlap = trie.addTree(
            of: members {
                $0.actions.contains(.subscribe) && (!$0.isAllowing || format == .mosquitto)
            })
        group.firstConnect = numbers.first { rules[$0].actions.contains(.connect) }
        for number in numbers {
            group.size += rules[number].size
            if rules[number].allowsByDefault { group.allowsByDefault = true }
            if rules[number].actions.contains(.subscribe) { group.hasSubscribeRules = true }
            if !rules[number].isAllowing { group.denied.formUnion(rules[number].actions) }
        }
        group.cost =
            2 + rules[numbers[0]].conditionCount / 4
            + max(group.publish.cost, group.subscribe.cost + group.overlap.overlapCost)
        return group
    }

    /// For each group, the kind of name whose patterns it shares with the fewest other groups; nil
    /// if it has no names.
    private static func rarestSides(_ conditions: [Conditions]) -> [Int?] {
        var uses = [[[UInt8]: Int]](repeating: [:], count: 3)
        for group in conditions {
            for side in uses.indices {
                for name in group.names[side] { uses[side][name, default: 0] += 1 }
            }
        }
        return conditions.map { group in
            let shared = uses.indices.map { side in
                group.names[side].compactMap { uses[side][$0] }.max() ?? Int.max
            }
            return shared.min().flatMap { $0 == .max ? nil : shared.firstIndex(of: $0) }
        }
    }

    /// The groups that apply to a client, in ascending order. See `AccessRule.applies`.
    func groups(for client: ClientIdentity, user: RuleUser) -> [Int] {
        var found = unnamed + names[0].groups(for: user.name)
        if names[0].hasSlash { found += user.qualifiedNames.flatMap(names[0].groups(for:)) }
        found +=
            names[1].groups(for: ExactName(client.clientID))
            + names[2].groups(for: ExactName(client.tenant.text))
        return Set(found).sorted().filter {
            rules[numbers[$0][0]].applies(to: client, user: user)
        }
    }

    /// An upper bound of the total cost of the groups of any one client.
    var highestCost: Int {
        let costs = names.map { $0.highestCost { groups[$0].cost } }
        // A user has up to three spellings.
        let users = names[0].hasSlash ? 3 * costs[0] : costs[0]
        return unnamed.reduce(users + costs[1] + costs[2]) { $0 + groups[$1].cost }
    }
}
