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
    private let parsing: Parsing
    private let help: ArgumentHelp
    private let completion: CompletionKind?

    package init(
        parsing: Parsing = .inOrder, help: ArgumentHelp = "", completion: CompletionKind? = nil
    ) {
        storage = ParameterStorage(default: Value.absent)
        self.parsing = parsing
        self.help = help
        self.completion = completion
    }

    package init(wrappedValue: Value, help: ArgumentHelp = "", completion: CompletionKind? = nil) {
        self.init(help: help, completion: completion)
        storage = ParameterStorage(default: wrappedValue)
    }

    package var wrappedValue: Value {
        get { storage.value }
        set { storage.value = newValue }
    }

    func parameters(for property: String) -> [Parameter] {
        let kind: Parameter.Kind = parsing == .inOrder ? .positional : .trailing
        return [storage.parameter(kind, property: property, help: help, completion: completion)]
    }
}

extension Argument: Sendable where Value: Sendable {}
