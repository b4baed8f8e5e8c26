import Base
import NodeSetup

/// Digests of the parts of a scenario file, by which the merge knows that all shards ran the same
/// one. Comments and layout do not count, and variables are replaced first.
enum ScenarioDigest {
    /// These may differ between machines, and some of them are secret.
    private static let localFields: Set<String> = [
        "host", "port", "password", "credentials", "tls", "pidFile", "name",
    ]

    static func parts(of root: ScenarioFields) -> [String: String] {
        var texts: [String: String] = [:]
        for entry in root.entries where !localFields.contains(entry.name) {
            guard entry.name == "groups", case .map(let groups, _) = entry.value else {
                texts[entry.name] = text(entry.value)
                continue
            }
            // The order of the groups decides the numbers of their streams.
            texts["groups"] = groups.map(\.name).joined(separator: " ")
            for group in groups {
                texts["groups." + group.name] = text(group.value, without: localFields)
            }
        }
        return texts.mapValues { String(BucketHash.hash(Array($0.utf8)), radix: 16) }
    }

    private static func text(_ value: OptionValue, without omitted: Set<String> = []) -> String {
        switch value {
        case .scalar(let whole, _):
            return ((try? ScenarioFields.text(value)) ?? whole).debugDescription
        case .cleared: return "\"\""
        case .list(let items, _): return items.description
        case .map(let entries, _):
            let fields = entries.filter { !omitted.contains($0.name) }.map {
                // The shell of shard 1 expands a command.
                guard $0.name == "run", case .scalar(let command, _) = $0.value else {
                    return "\($0.name): \(text($0.value))"
                }
                return "run: " + command.debugDescription
            }
            return "{" + fields.joined(separator: ", ") + "}"
        }
    }
}
