/// A positional parameter. It is required unless the property has a default or is optional. An
/// array takes all remaining words.
@propertyWrapper
package struct Argument<Value: ParameterValue>: ParameterSource {
    /// Which words an argument takes.
    package enum Parsing: Sendable {
        case inOrder
        /// All words after `--`, and no others.
        case postTerminator
    }

    private var storage: ParameterStorage<Value>

    package init(
        parsing: Parsing = .inOrder, help: ArgumentHelp = "", completion: CompletionKind? = nil
    ) {
        let kind: Parameter.Kind = parsing == .inOrder ? .positional : .trailing
        storage = ParameterStorage(kind, default: Value.absent, help: help, completion: completion)
    }

    package init(wrappedValue: Value, help: ArgumentHelp = "", completion: CompletionKind? = nil) {
        storage = ParameterStorage(
            .positional, default: wrappedValue, help: help, completion: completion)
    }

    package var wrappedValue: Value {
        get { storage.value }
        set { storage = storage.assigning(newValue) }
    }

    func parameters(for property: String) -> [Parameter] { storage.parameters(for: property) }
}

extension Argument: Sendable where Value: Sendable {}
