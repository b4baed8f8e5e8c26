/// A named parameter with a value, such as `--limit 5`. It is required unless the property has a
/// default or is optional. An array takes one value each time that the option is given.
@propertyWrapper
package struct Option<Value: ParameterValue>: ParameterSource {
    private var storage: ParameterStorage<Value>
    private let name: NameSpecification
    private let help: ArgumentHelp
    private let completion: CompletionKind?

    package init(
        name: NameSpecification = .long, help: ArgumentHelp = "", completion: CompletionKind? = nil
    ) {
        storage = ParameterStorage(default: Value.absent)
        self.name = name
        self.help = help
        self.completion = completion
    }

    package init(
        wrappedValue: Value, name: NameSpecification = .long, help: ArgumentHelp = "",
        completion: CompletionKind? = nil
    ) {
        self.init(name: name, help: help, completion: completion)
        storage = ParameterStorage(default: wrappedValue)
    }

    package var wrappedValue: Value {
        get { storage.value }
        set { storage.value = newValue }
    }

    func parameters(for property: String) -> [Parameter] {
        [
            storage.parameter(
                .option, names: name.names(for: property), property: property, help: help,
                completion: completion)
        ]
    }
}

extension Option: Sendable where Value: Sendable {}
