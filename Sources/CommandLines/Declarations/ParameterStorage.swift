import Base

/// The value behind a property wrapper.
///
/// `Mirror` gives the parser only copies of a command's properties, so the parser writes to a cell
/// that all copies share. It does so before the command runs, on the same thread. An assignment to
/// the property bypasses the cell, and therefore changes no other copy.
struct ParameterStorage<Value> {
    private final class Cell {
        var parsed: Value?
    }

    private let cell = Cell()
    private var assigned: Value?
    /// Nil if the parameter is required.
    let defaultValue: Value?

    init(default defaultValue: Value?) { self.defaultValue = defaultValue }

    /// Nil until the command line gives a value.
    var parsed: Value? {
        get { cell.parsed }
        nonmutating set { cell.parsed = newValue }
    }

    var value: Value {
        get {
            for case let value? in [assigned, parsed, defaultValue] { return value }
            invariantFailed("a required parameter was read before it was parsed")
        }
        set { assigned = .some(newValue) }
    }
}

extension ParameterStorage where Value: ParameterValue {
    /// The parameter that parses its words into this storage.
    func parameter(
        _ kind: Parameter.Kind, names: [String] = [], property: String, help: ArgumentHelp,
        completion: CompletionKind?
    ) -> Parameter {
        let values = Value.allValueStrings
        return Parameter(
            kind: kind, names: names, property: property, help: help,
            isRequired: defaultValue == nil, isRepeating: Value.isRepeating,
            defaultText: defaultValue?.defaultValueDescription ?? "", allValues: values,
            completion: completion ?? (values.isEmpty ? nil : .list(values))
        ) { word in
            guard let value = Value.parse(word, after: parsed) else { return false }
            parsed = .some(value)
            return true
        }
    }
}

// The cell is written only while the command line is parsed, before a command starts any thread.
extension ParameterStorage: @unchecked Sendable where Value: Sendable {}
