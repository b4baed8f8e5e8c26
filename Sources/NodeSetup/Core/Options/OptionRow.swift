import Base
import Policy

/// When a change to an option takes effect.
package enum OptionChange: String, Sendable {
    /// At a reload (SIGHUP), without dropping a connection.
    case reload
    /// At the next start.
    case restart
}

/// Describes one option: its name, type, range and purpose, and how to read and write its value.
package struct OptionRow<Root>: Sendable {
    /// The option's dotted path within `Root`.
    package let name: String
    /// A description of the valid values.
    package let valid: String
    package let change: OptionChange
    package let reason: String
    /// Returns the value in configuration file syntax.
    package let read: @Sendable (Root) -> OptionLeaf
    /// Parses and stores a value. Returns an error message if the value is invalid.
    package let write: @Sendable (inout Root, OptionLeaf) -> String?
    /// Removes the secrets from a value, or from an item of a list, before it is printed.
    var conceal: @Sendable (String) -> String = { $0 }
    /// What applies without the option, if that depends on other options.
    package var conditionalDefault: String?

    /// This option with a default that depends on other options.
    func defaulting(to text: String) -> OptionRow {
        var row = self
        row.conditionalDefault = text
        return row
    }

    /// The value as it may be printed.
    func shown(_ root: Root) -> OptionLeaf {
        switch read(root) {
        case .scalar(let text): .scalar(conceal(text))
        case .list(let items): .list(items.map(conceal))
        }
    }

    /// This option with secrets in its value. Its errors do not quote the value.
    func concealed(by conceal: @escaping @Sendable (String) -> String) -> OptionRow {
        OptionRow(
            name: name, valid: valid, change: change, reason: reason, read: read,
            write: { root, leaf in
                if leaf.text.contains(String.hiddenMark) {
                    return "replace \(String.hiddenMark) with the text that was not printed"
                }
                return write(&root, leaf).map { _ in "must be \(valid)" }
            }, conceal: conceal, conditionalDefault: conditionalDefault)
    }

    var holdingURLs: OptionRow { concealed(by: \.withoutURLSecrets) }

    /// This option as a member of `group`, whose values are at `path`.
    func nested<Outer>(
        in group: String, _ path: WritableKeyPath<Outer, Root> & Sendable
    ) -> OptionRow<Outer> {
        OptionRow<Outer>(
            name: group.isEmpty ? name : "\(group).\(name)", valid: valid, change: change,
            reason: reason, read: { read($0[keyPath: path]) },
            write: { write(&$0[keyPath: path], $1) }, conceal: conceal,
            conditionalDefault: conditionalDefault)
    }
}

/// Constructors for each type of option. Each one parses, prints and range-checks its type.
extension OptionRow {
    /// If parsing fails, the error message reads "must be" followed by `valid`.
    private static func scalar(
        _ name: String, _ valid: String, _ change: OptionChange, _ reason: String,
        read: @escaping @Sendable (Root) -> String,
        write: @escaping @Sendable (inout Root, String) -> Bool
    ) -> OptionRow {
        OptionRow(
            name: name, valid: valid, change: change, reason: reason,
            read: { .scalar(read($0)) },
            write: { root, leaf in
                guard case .scalar(let text) = leaf else { return "must be \(valid), not a list" }
                if write(&root, text) { return nil }
                return "'\(text.shownAsOptionValue)' is not allowed; must be \(valid)"
            })
    }

    static func flag(
        _ name: String, _ path: WritableKeyPath<Root, Bool> & Sendable, _ change: OptionChange,
        _ reason: String
    ) -> OptionRow {
        scalar(
            name, "true or false", change, reason, read: { $0[keyPath: path] ? "true" : "false" }
        ) { root, text in
            guard let value = Units.flag(text) else { return false }
            root[keyPath: path] = value
            return true
        }
    }

    static func gathering(
        _ name: String, _ path: WritableKeyPath<Root, EventGathering> & Sendable,
        _ change: OptionChange, _ reason: String
    ) -> OptionRow {
        let longest = Units.text(duration: EventGathering.intervalMax)
        let valid = "auto, false, or a duration up to \(longest)"
        return scalar(
            name, valid, change, reason, read: { $0[keyPath: path].text }
        ) { root, text in
            guard let value = EventGathering(text) else { return false }
            root[keyPath: path] = value
            return true
        }
    }

    /// `zero` is the word that stands for 0.
    static func integer(
        _ name: String, _ path: WritableKeyPath<Root, Int> & Sendable, _ range: ClosedRange<Int>,
        zero: String? = nil, _ change: OptionChange, _ reason: String
    ) -> OptionRow {
        let valid =
            (zero.map { "\($0) or " } ?? "")
            + "\(max(range.lowerBound, zero == nil ? 0 : 1)) to \(range.upperBound)"
        return scalar(
            name, valid, change, reason,
            read: { root in
                let value = root[keyPath: path]
                return value == 0 ? zero ?? "0" : String(value)
            }
        ) { root, text in
            guard let value = text == zero ? 0 : Int(text), range.contains(value) else {
                return false
            }
            root[keyPath: path] = value
            return true
        }
    }

    static func bytes(
        _ name: String, _ path: WritableKeyPath<Root, Int> & Sendable, _ range: ClosedRange<Int>,
        zero: String? = nil, _ change: OptionChange, _ reason: String
    ) -> OptionRow {
        let least = Units.text(bytes: max(range.lowerBound, zero == nil ? 0 : 1))
        let valid =
            (zero.map { "\($0) or " } ?? "")
            + "bytes\(OptionTable.sizeUnits), \(least) to "
            + Units.text(bytes: range.upperBound)
        return scalar(
            name, valid, change, reason,
            read: { root in
                let value = root[keyPath: path]
                return value == 0 ? zero ?? "0" : Units.text(bytes: value)
            }
        ) { root, text in
            guard let value = text == zero ? 0 : Units.bytes(text), range.contains(value) else {
                return false
            }
            root[keyPath: path] = value
            return true
        }
    }

    static func duration(
        _ name: String, _ path: WritableKeyPath<Root, Duration> & Sendable,
        _ range: ClosedRange<Duration>, _ change: OptionChange, _ reason: String
    ) -> OptionRow {
        let valid = durations(in: range)
        return scalar(
            name, valid, change, reason, read: { Units.text(duration: $0[keyPath: path]) }
        ) { root, text in
            guard let value = Units.duration(text), range.contains(value) else { return false }
            root[keyPath: path] = value
            return true
        }
    }

    /// A duration for which 0 has a meaning of its own. `auto` is nil.
    static func automaticDuration(
        _ name: String, _ path: WritableKeyPath<Root, Duration?> & Sendable,
        _ range: ClosedRange<Duration>, _ change: OptionChange, _ reason: String
    ) -> OptionRow {
        scalar(
            name, "auto, or " + durations(in: range), change, reason,
            read: { $0[keyPath: path].map { Units.text(duration: $0) } ?? "auto" }
        ) { root, text in
            let value = Units.duration(text)
            guard value.map(range.contains) ?? (text == "auto") else { return false }
            root[keyPath: path] = value
            return true
        }
    }

    private static func durations(in range: ClosedRange<Duration>) -> String {
        "a duration\(OptionTable.durationUnits), \(Units.text(duration: range.lowerBound)) to "
            + Units.text(duration: range.upperBound)
    }

    static func choice<Value: RawRepresentable<String> & CaseIterable & Sendable>(
        _ name: String, _ path: WritableKeyPath<Root, Value> & Sendable, _ change: OptionChange,
        _ reason: String
    ) -> OptionRow {
        let valid = Value.allCases.map(\.rawValue).joined(separator: ", ")
        return scalar(
            name, "one of " + valid, change, reason, read: { $0[keyPath: path].rawValue }
        ) { root, text in
            guard let value = Value(rawValue: text) else { return false }
            root[keyPath: path] = value
            return true
        }
    }

    static func text(
        _ name: String, _ path: WritableKeyPath<Root, String> & Sendable, _ valid: String,
        _ change: OptionChange, _ reason: String,
        where isValid: @escaping @Sendable (String) -> Bool = { _ in true }
    ) -> OptionRow {
        scalar(name, valid, change, reason, read: { $0[keyPath: path] }) { root, text in
            guard text.isEmpty || isValid(text) else { return false }
            root[keyPath: path] = text
            return true
        }
    }

    static func address(
        _ name: String, _ path: WritableKeyPath<Root, SeedAddress> & Sendable,
        _ change: OptionChange, _ reason: String
    ) -> OptionRow {
        scalar(
            name, "an address such as 127.0.0.1:1883, [::]:1883, :1883 or unix:/run/apus.sock",
            change, reason, read: { $0[keyPath: path].description }
        ) { root, text in
            guard let address = SeedAddress(text) else { return false }
            root[keyPath: path] = address
            return true
        }
    }

    /// `parse` returns nil for an invalid item.
    static func list<Item: Sendable>(
        _ name: String, _ path: WritableKeyPath<Root, [Item]> & Sendable, _ valid: String,
        _ change: OptionChange, _ reason: String,
        print: @escaping @Sendable (Item) -> String,
        parse: @escaping @Sendable (String) -> Item?
    ) -> OptionRow {
        OptionRow(
            name: name, valid: "a list of " + valid, change: change, reason: reason,
            read: { .list($0[keyPath: path].map(print)) },
            write: { root, leaf in
                var items: [Item] = []
                for text in leaf.items {
                    guard let item = parse(text) else {
                        let shown = text.shownAsOptionValue
                        return "'\(shown)' is not allowed; must be a list of \(valid)"
                    }
                    items.append(item)
                }
                root[keyPath: path] = items
                return nil
            })
    }
}
