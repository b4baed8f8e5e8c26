/// A named parameter with a value, such as `--limit 5`. It is required unless the property has a
/// default or is optional. An array takes one value each time that the option is given.
@propertyWrapper
package struct Option<Value: ParameterValue>: ParameterSource {
    private var storage: ParameterStorage<Value>

    package init(
        name: NameSpecification = .long, help: ArgumentHelp = "", completion: CompletionKind? = nil
    ) {
        storage = ParameterStorage(
            .option, default: Value.absent, name: name, help: help, completion: completion)
    }

    package init(
        wrappedValue: Value, name: NameSpecification = .long, help: ArgumentHelp = "",
        completion: CompletionKind? = nil
    ) {
        storage = ParameterStorage(
            .option, default: wrappedValue, name: name, help: help, completion: completion)
    }

    package var wrappedValue: Value {
        get { storage.value }
        set { storage = storage.assigning(newValue) }
    }

    func parameters(for property: String) -> [Parameter] { storage.parameters(for: property) }
}

extension Option: Sendable where Value: Sendable {}
