import Base
import Policy

/// The part of a rule set's change that can deny what was allowed.
///
/// The first matching rule decides, so the rules that both versions have in the same order change
/// no verdict. Only a removed `allow`, an added `deny` and a stricter default can deny more.
struct RuleRestriction {
    /// Looking for a removed rule reads all new rules. After this many, the search ends, and the
    /// remaining rules count as replaced.
    private static let removalsMax = 100

    private let old, new: AccessTable
    /// Whether any client may lose any topic.
    private let isGeneral: Bool
    /// Indexes of the removed permissions in `old`, and of the added denials in `new`.
    private var removed: Set<Int> = []
    private var added: Set<Int> = []

    /// Nil if the change restricts none of the actions. A missing table allows everything.
    init?(of actions: AccessRule.Actions, from before: AccessTable?, to after: AccessTable?) {
        let old = before ?? AccessTable([], isDefaultAllow: true)
        guard let new = after else { return nil }
        self.old = old
        self.new = new
        isGeneral = old.format != new.format || old.isDefaultAllow && !new.isDefaultAllow
        func numbers(_ table: AccessTable) -> [Int] {
            table.rules.indices.filter {
                table.rules[$0].allowsByDefault
                    || !table.rules[$0].actions.isDisjoint(with: actions)
            }
        }
        var rest = numbers(new)[...]
        for number in numbers(old) {
            let candidates = removed.count < Self.removalsMax ? rest : []
            guard
                let kept = candidates.firstIndex(where: { new.rules[$0].means(old.rules[number]) })
            else {
                removed.insert(number)
                continue
            }
            added.formUnion(rest[..<kept])
            rest = rest[(kept + 1)...]
        }
        removed = removed.filter { old.rules[$0].isAllowing || old.rules[$0].allowsByDefault }
        added = added.union(rest).filter { !new.rules[$0].isAllowing }
        guard isGeneral || !removed.isEmpty || !added.isEmpty else { return nil }
    }

    /// Whether the client may lose a topic of the filters, which have no prefix. Nil is any topic.
    func concerns(_ client: ClientIdentity, filters: [[UInt8]]? = nil) -> Bool {
        if isGeneral { return true }
        let rules = [(old, removed), (new, added)].flatMap { table, numbers -> [AccessRule] in
            numbers.isEmpty
                ? [] : table.numbers(for: client).filter(numbers.contains).map { table.rules[$0] }
        }
        guard let filters, !rules.contains(where: \.allowsByDefault) else { return !rules.isEmpty }
        // The outermost rule set, which may be a node's file, decides what `%u` stands for.
        let patterns = AccessFormat.allCases.flatMap { format in
            rules.flatMap(\.filters).compactMap { pattern in
                client.withAccessIdentity(format: format) {
                    pattern.filter($0, gap: .everythingBelow)
                }
            }
        }
        return patterns.contains { pattern in
            filters.contains { FilterOverlap.overlaps(pattern.span.bytes, $0.span.bytes) }
        }
    }
}

extension AccessRule {
    fileprivate func means(_ other: AccessRule) -> Bool {
        var moved = other
        moved.line = line
        return self == moved
    }
}
