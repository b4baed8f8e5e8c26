/// Adds the parameters of another type to a command, so that several commands can share them.
@propertyWrapper
package struct OptionGroup<Value: ParsableArguments>: ParameterSource {
    package var wrappedValue = Value()
    private let title: String?

    /// With a `title`, help lists the parameters in a section of their own.
    package init(title: String? = nil) { self.title = title }

    func parameters(for property: String) -> [Parameter] {
        wrappedValue.parameters.map {
            var parameter = $0
            parameter.section = title ?? parameter.section
            return parameter
        }
    }

    func validate() throws { try wrappedValue.validateWithGroups() }
}

extension OptionGroup: Sendable where Value: Sendable {}
