import NodeSetup

/// A listener in a configuration of EMQX 5, with its name in Apus.
///
/// In EMQX a name is unique only among the listeners of one type. Invariant: the listeners of one
/// configuration have different names in Apus.
struct EMQXListener {
    /// `tcp`, `tls`, `ws` or `wss`, or a type that Apus lacks.
    let kind: String
    let section: HOCONValue
    private(set) var name: String

    /// The listener `default` is named after its kind. Any other keeps its name, unless that would
    /// collide. It then gets its kind in front, as in `tls-devices`.
    static func all(in root: HOCONValue) -> [EMQXListener] {
        var listeners = (root["listeners"]?.members ?? []).flatMap { type, group in
            group.members.map {
                EMQXListener(kind: type == "ssl" ? "tls" : type, section: $1, name: $0)
            }
        }
        // EMQX has its default listeners even if the file does not mention them.
        let kinds = ListenerConfiguration.Kind.allCases.map(\.rawValue) + listeners.map(\.kind)
        let names = listeners.map(\.name)
        var taken = Set(kinds + names)
        for (index, listener) in listeners.enumerated() {
            if listener.name == "default" {
                listeners[index].name = listener.kind
            } else if kinds.contains(listener.name)
                || names.count(where: { $0 == listener.name }) > 1
            {
                let qualified = "\(listener.kind)-\(listener.name)"
                var (name, number) = (qualified, 1)
                while !taken.insert(name).inserted {
                    number += 1
                    name = "\(qualified)-\(number)"
                }
                listeners[index].name = name
            }
        }
        return listeners
    }
}
