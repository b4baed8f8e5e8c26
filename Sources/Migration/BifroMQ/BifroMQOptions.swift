import NodeSetup
import Policy

/// The values of a standalone.yml by their dotted names. Reading a value removes it, so that what
/// is left can be reported.
struct BifroMQOptions {
    private var values: [String: (text: String, mark: OptionOrigin)] = [:]

    init(_ root: OptionValue) { add(root, "") }

    var unread: [String] { values.keys.sorted() }

    private mutating func add(_ value: OptionValue, _ name: String) {
        switch value {
        case .scalar(let text, let mark): if !text.isEmpty { values[name] = (text, mark) }
        case .cleared, .list: break
        case .map(let entries, _):
            for entry in entries {
                add(entry.value, [name, entry.name].filter { !$0.isEmpty }.joined(separator: "."))
            }
        }
    }

    mutating func text(_ name: String) -> String? { values.removeValue(forKey: name)?.text }

    mutating func discard(_ prefix: String) { values = values.filter { !$0.key.hasPrefix(prefix) } }

    mutating func flag(_ name: String) throws(OptionError) -> Bool? {
        try value(name, "true or false", Units.flag)
    }

    mutating func number(_ name: String) throws(OptionError) -> UInt32? {
        try value(name, "a whole number") { UInt32($0) }
    }

    mutating func value<Value>(_ name: String, _ valid: String, _ parse: (String) -> Value?)
        throws(OptionError) -> Value?
    {
        guard let (text, mark) = values.removeValue(forKey: name) else { return nil }
        guard let value = parse(text) else {
            throw OptionError(mark, "\(name) is \(text.excerpt); write \(valid)")
        }
        return value
    }
}
