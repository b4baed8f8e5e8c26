/// The `listener=` conditions of a value of `MountPoints`. A misspelt one matches no client, so the
/// clients of the intended listener reach every topic.
///
/// Such a value is still valid, because an operator confines a listener before opening it.
package struct MountedListeners: Sendable {
    private let patterns: [AccessRule.NamePattern]

    package init(_ setting: String) {
        patterns = (MountRule.list(setting) ?? []).flatMap(\.listeners)
    }

    /// The conditions, as they were written, that match none of these listeners.
    package func unknown(among names: some Collection<String>) -> [String] {
        let unmatched = patterns.filter { pattern in
            !names.contains { pattern.matches(ExactName($0)) }
        }
        let texts = unmatched.map { pattern in
            switch pattern {
            case .exact(let name): name.text
            case .prefix(let start): start.text + "*"
            }
        }
        return Set(texts).sorted()
    }

    /// One warning for each unknown listener. `owner` has the listeners `names`, and is "this node"
    /// or "the cluster". Without any listener, nothing can be told.
    package func warnings(among names: some Collection<String>, of owner: String) -> [String] {
        guard !names.isEmpty else { return [] }
        return unknown(among: names).map {
            "MountPoints names the listener '\($0)', which \(owner) does not have, so that "
                + "condition confines no client; its listeners are "
                + names.sorted().joined(separator: ", ")
        }
    }
}
