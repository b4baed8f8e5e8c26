/// Finds the rules that never decide, because the first matching rule does.
extension AccessTable {
    /// Bounds the time for a large table. The last rules are checked first, because operators
    /// append new ones.
    private static let overruledComparisonsMax = 1_000_000

    /// Warns of each rule that earlier rules of the opposite effect cover completely. In
    /// mosquitto's format the order of the lines does not matter.
    package func warningsOfOverruledRules(path: String) -> [String] {
        guard format == .apus else { return [] }
        let permissions = rules.filter(\.isAllowing)
        let denials = rules.filter { !$0.isAllowing }
        var budget = Self.overruledComparisonsMax
        var found: [PolicyFileError] = []
        for rule in rules.reversed() where budget > 0 && !rule.allowsByDefault {
            let (opposite, parts) = (rule.isAllowing ? denials : permissions, rule.parts)
            budget -= opposite.count * parts.count
            let lines = parts.map { part in opposite.first { $0.overrules(part) }?.line }
            guard let first = lines.compactMap({ $0 }).min(), !lines.contains(nil) else { continue }
            found.append(
                PolicyFileError(
                    path: path, line: rule.line,
                    problem: "has no effect, because line \(first) comes first and "
                        + (rule.isAllowing ? "denies" : "allows") + " the same",
                    remedy: "move it above line \(first)"))
        }
        return found.reversed().reduce(into: FileWarnings()) { $0.add($1) }.messages
    }
}

extension AccessRule {
    fileprivate func overrules(_ part: AccessRule) -> Bool {
        guard line < part.line, appliesToClients(of: part), appliesAtListeners(of: part) else {
            return false
        }
        // A rule about a prefix is compared only with rules about that prefix, which `#` is not.
        let namesPrefix = part.filters.contains(where: \.namesPrefix)
        return coversActions(of: part, in: isAllowing || namesPrefix ? .mosquitto : .apus)
    }
}
