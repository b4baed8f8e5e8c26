/// Finds the groups of rules whose `user=`, `client=` or `tenant=` condition matches a name.
struct RuleNameIndex: Sendable {
    private var exact: [ExactName: [Int]] = [:]
    private var prefixes: [ArraySlice<UInt8>: [Int]] = [:]
    private var prefixLengths: Set<Int> = []
    /// Whether a pattern includes a tenant.
    private(set) var hasSlash = false

    mutating func add(_ group: Int, for patterns: [AccessRule.NamePattern]) {
        for pattern in patterns {
            hasSlash = hasSlash || pattern.hasSlash
            switch pattern {
            case .exact(let name): exact[name, default: []].append(group)
            case .prefix(let prefix):
                prefixes[ArraySlice(prefix.utf8), default: []].append(group)
                prefixLengths.insert(prefix.utf8.count)
            }
        }
    }

    /// The groups are in no particular order, and may be repeated.
    func groups(for name: ExactName) -> [Int] {
        (exact[name] ?? []) + (prefixes.isEmpty ? [] : groups(withPrefixOf: ArraySlice(name.utf8)))
    }

    private func groups(withPrefixOf name: ArraySlice<UInt8>) -> [Int] {
        prefixLengths.flatMap { $0 <= name.count ? prefixes[name.prefix($0)] ?? [] : [] }
    }

    /// An upper bound of the total cost of the groups that one name finds.
    func highestCost(_ cost: (Int) -> Int) -> Int {
        func total(_ groups: [Int]) -> Int { groups.reduce(0) { $0 + cost($1) } }
        // In sorted order, a prefix comes directly before those that extend it.
        var chain: [(prefix: ArraySlice<UInt8>, cost: Int)] = []
        var highest = 0
        for (key, groups) in prefixes.sorted(by: { $0.key.lexicographicallyPrecedes($1.key) }) {
            while let last = chain.last, !key.starts(with: last.prefix) { chain.removeLast() }
            let sum = total(groups) + (chain.last?.cost ?? 0)
            chain.append((key, sum))
            highest = max(highest, sum)
        }
        let lookups = prefixLengths.reduce(0) { $0 + 2 + $1 / 16 }
        return highest + lookups + (exact.values.map(total).max() ?? 0)
    }
}
