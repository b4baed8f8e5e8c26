import Base

/// The value and the declaration behind a property wrapper.
///
/// `Mirror` gives the parser only copies of a command's properties, so the parser writes to this
/// object, which all copies share. It does so before the command runs, on the same thread. An
/// assignment to the property replaces the object, and therefore changes no other copy.
///
/// A wrapper must store nothing else. The compiler generates code that copies each command field
/// by field, and larger wrappers would make that code a large part of the program.
final class ParameterStorage<Value> {
    /// Returns the parameters that write to a storage, for the name of its property.
    typealias Declaration = (ParameterStorage, _ property: String) -> [Parameter]

    /// Nil if the parameter is required.
    private let defaultValue: Value?
    /// Nil until the command line gives a value.
    var parsed: Value?
    private var assigned: Value?
    private let declaration: Declaration

    init(default defaultValue: Value?, declaration: @escaping Declaration) {
        self.defaultValue = defaultValue
        self.declaration = declaration
    }

    var value: Value {
        for case let value? in [assigned, parsed, defaultValue] { return value }
        invariantFailed("a required parameter was read before it was parsed")
    }

    /// A new storage with this declaration and another value.
    func assigning(_ value: Value) -> ParameterStorage {
        let storage = ParameterStorage(default: defaultValue, declaration: declaration)
        storage.assigned = .some(value)
        return storage
    }

    func parameters(for property: String) -> [Parameter] { declaration(self, property) }
}

extension ParameterStorage where Value: ParameterValue {
    /// The storage of one parameter that takes words. A positional parameter has no `name`.
    convenience init(
        _ kind: Parameter.Kind, default defaultValue: Value?, name: NameSpecification? = nil,
        help: ArgumentHelp, completion: CompletionKind?
    ) {
        self.init(default: defaultValue) { storage, property in
            let values = Value.allValueStrings
            let parameter = Parameter(
                kind: kind, names: name?.names(for: property) ?? [], property: property, help: help,
                isRequired: defaultValue == nil, isRepeating: Value.isRepeating,
                defaultText: defaultValue?.defaultValueDescription ?? "", allValues: values,
                completion: completion ?? (values.isEmpty ? nil : .list(values))
            ) { word in
                guard let value = Value.parse(word, after: storage.parsed) else { return false }
                storage.parsed = .some(value)
                return true
            }
            return [parameter]
        }
    }
}

// `parsed` is written only while the command line is parsed, before a command starts any thread.
extension ParameterStorage: @unchecked Sendable where Value: Sendable {}
