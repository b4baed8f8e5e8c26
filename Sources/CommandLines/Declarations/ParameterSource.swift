/// A property wrapper that declares parameters.
protocol ParameterSource {
    func parameters(for property: String) -> [Parameter]
    func validate() throws
}

extension ParameterSource {
    func validate() throws {}
}

extension ParsableArguments {
    /// The parameters in the order of their declarations. They write to this value's properties.
    var parameters: [Parameter] { sources.flatMap { $0.source.parameters(for: $0.property) } }

    func validateWithGroups() throws {
        for (_, source) in sources { try source.validate() }
        try validate()
    }

    private var sources: [(property: String, source: any ParameterSource)] {
        Mirror(reflecting: self).children.compactMap { label, value in
            guard let label, let source = value as? any ParameterSource else { return nil }
            // The wrapper of `limit` is stored as `_limit`.
            return (String(label.dropFirst()), source)
        }
    }
}
