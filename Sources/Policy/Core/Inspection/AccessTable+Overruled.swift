/// Finds the rules that never decide, because the first matching rule does.
extension AccessTable {
    /// Bounds the time for a large table, in the unit of `AccessRule.size`. The last rules are
    /// checked first, because operators append new ones.
    private static let overruledWorkMax = 400_000

    /// Warns of each rule that earlier rules of the opposite effect cover. In mosquitto's format
    /// the order of the lines does not matter.
    package func warningsOfOverruledRules(path: String) -> [String] {
        guard format == .apus else { return [] }
        let groups = Dictionary(grouping: rules, by: \.isAllowing)
        let sizes = groups.mapValues { $0.reduce(0) { $0 + $1.size } }
        var budget = Self.overruledWorkMax
        var found: [PolicyFileError] = []
        for rule in rules.reversed() where !rule.allowsByDefault {
            let work =
                sizes[!rule.isAllowing, default: 0] * max(rule.filters.count, 1)
                * (1 + rule.conditionCount / 4)
            guard work > 0, work <= budget else { continue }
            budget -= work
            guard let warning = rule.warning(among: groups[!rule.isAllowing] ?? [], path: path)
            else { continue }
            found.append(warning)
        }
        return found.reversed().reduce(into: FileWarnings()) { $0.add($1) }.messages
    }
}

extension AccessRule {
    /// A denial that fails only in part still leaves a hole. The exception is an earlier `allow`
    /// of the same filter and clients, which deliberately takes one action out of the denial.
    fileprivate func warning(among opposite: [AccessRule], path: String) -> PolicyFileError? {
        let parts = parts
        let pairs = parts.compactMap { part in
            opposite.first { $0.overrules(part) }.map { (part: part, earlier: $0) }
        }
        let isWhole = pairs.count == parts.count
        let relevant = pairs.filter { part, earlier in
            let isException =
                part.filters.allSatisfy(earlier.filters.contains)
                && part.appliesToClients(of: earlier)
            return isWhole || !isAllowing && !isException
        }
        guard let first = relevant.map(\.earlier.line).min() else { return nil }
        return PolicyFileError(
            path: path, line: line,
            problem: "has \(isWhole ? "no" : "only part of its") effect, because line \(first) "
                + "comes first and \(isAllowing ? "denies" : "allows") the same",
            remedy: "move it above line \(first)")
    }

    private func overrules(_ part: AccessRule) -> Bool {
        guard line < part.line, appliesToClients(of: part), appliesAtListeners(of: part) else {
            return false
        }
        // Only in a denial of a plain topic does `#` also cover topics that begin with `$`.
        let namesPrefix = part.filters.contains(where: \.namesPrefix)
        return coversActions(of: part, in: isAllowing || namesPrefix ? .mosquitto : .apus)
    }
}
