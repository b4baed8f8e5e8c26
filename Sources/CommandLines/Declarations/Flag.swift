/// An enum with one flag for each case, such as `--online` and `--offline`. They exclude each
/// other.
package protocol EnumerableFlag: CaseIterable, Equatable, Sendable {}

/// A named parameter without a value, such as `--json`. It is never required.
@propertyWrapper
package struct Flag<Value: Equatable>: ParameterSource {
    /// How the name of the opposite flag is formed.
    package enum Inversion {
        /// `--no-kill` for `--kill`. The last one on the command line wins.
        case prefixedNo
    }

    private typealias Choice = (names: [String], value: Value)

    private var storage: ParameterStorage<Value>

    /// `choices` returns the flags for a property's name, each with the value that it sets.
    private init(
        default value: Value, help: ArgumentHelp, isExclusive: Bool = false,
        choices: @escaping @Sendable (String) -> [Choice]
    ) {
        storage = ParameterStorage(default: value) { storage, property in
            let choices = choices(property)
            let standard = choices.first { $0.value == value }?.names.first ?? ""
            return choices.enumerated().map { index, choice in
                Parameter(
                    kind: .flag, names: choice.names, property: property, help: help,
                    defaultText: index == 0 ? standard : "", isAlternative: index > 0
                ) { _ in
                    if isExclusive, let earlier = storage.parsed, earlier != choice.value {
                        return false
                    }
                    storage.parsed = .some(choice.value)
                    return true
                }
            }
        }
    }

    package init(wrappedValue: Value, name: NameSpecification = .long, help: ArgumentHelp = "")
    where Value == Bool {
        self.init(default: wrappedValue, help: help) { [(name.names(for: $0), true)] }
    }

    package init(wrappedValue: Value, inversion: Inversion, help: ArgumentHelp = "")
    where Value == Bool {
        self.init(default: wrappedValue, help: help) { Self.pair($0, on: true, off: false) }
    }

    package init(inversion: Inversion, help: ArgumentHelp = "") where Value == Bool? {
        self.init(default: nil, help: help) { Self.pair($0, on: true, off: false) }
    }

    package init<Case: EnumerableFlag>(help: ArgumentHelp = "") where Value == Case? {
        self.init(default: nil, help: help, isExclusive: true) { _ in
            Case.allCases.map { (NameSpecification.long.names(for: "\($0)"), $0) }
        }
    }

    private static func pair(_ property: String, on: Value, off: Value) -> [Choice] {
        let name = NameSpecification.hyphenated(property)
        return [(["--\(name)"], on), (["--no-\(name)"], off)]
    }

    package var wrappedValue: Value {
        get { storage.value }
        set { storage = storage.assigning(newValue) }
    }

    func parameters(for property: String) -> [Parameter] { storage.parameters(for: property) }
}

extension Flag: Sendable where Value: Sendable {}
