/// Finds the rules that never decide, because the first matching rule does.
extension AccessTable {
    /// Bounds the time for a large table, in the unit of `AccessRule.size`. The last rules are
    /// checked first, because operators append new ones.
    static let overruledWorkMax = 400_000

    /// Warns of overruled rules, and of the other denials that never change a decision.
    package func warningsOfOverruledRules(path: String) -> [String] {
        let overruled = overruledRules(path: path)
        let remedy =
            format == .apus
            ? "remove it; the first matching rule decides, so it restricts no line above it"
            : "remove it; a topic line applies only to its user, and overrules all pattern lines"
        let skipped = Set(overruled.compactMap(\.line))
        let redundant = RedundantDenials.find(in: self, budget: Self.overruledWorkMax) {
            skipped.contains($0.line) || $0.namesPrefix || $0.deniesEverything ? nil : $0.parts
        }.map {
            PolicyFileError(
                path: path, line: $0.line,
                problem: "has no effect, because every decision is the same without it",
                remedy: remedy)
        }
        // The last lines are the likeliest to be new, so they must not be cut off.
        let all = (overruled + redundant).sorted { $0.line ?? 0 < $1.line ?? 0 }
        let shown = all.suffix(FileWarnings.countMax) + all.dropLast(FileWarnings.countMax)
        return shown.reduce(into: FileWarnings()) { $0.add($1) }.messages
    }

    /// The rules that earlier rules of the opposite effect cover. In mosquitto's format the order
    /// of the lines does not matter.
    private func overruledRules(path: String) -> [PolicyFileError] {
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
        return found
    }
}

extension AccessRule {
    /// A denial that fails only in part still leaves a hole. The exception is an earlier `allow`
    /// of the same filter and clients, which deliberately takes one action out of the denial.
    fileprivate func warning(among opposite: [AccessRule], path: String) -> PolicyFileError? {
        let parts = parts
        let pairs = parts.compactMap { part in
            opposite.first { $0.line < line && $0.covers(part, in: .apus) }.map {
                (part: part, earlier: $0)
            }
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
}
