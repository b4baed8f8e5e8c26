/// Warns of options about identity that are valid, but do not have the effect that they suggest.
enum TenancyWarnings {
    static func all(
        _ configuration: Configuration, _ origins: [String: OptionOrigin]
    ) -> [OptionError] {
        let (tenancy, order) = (configuration.tenancy, configuration.authentication.order)
        var warnings = otherCases(tenancy, origins)
        func warn(_ option: String, unless isUsed: Bool, needs remedy: String) {
            guard !isUsed, let mark = origins[option] else { return }
            warnings.append(OptionError(mark, "\(option): has no effect without \(remedy)"))
        }
        warn(
            "tenancy.map",
            unless: tenancy.map.isEmpty || tenancy.fromCertificate != .none || order.contains(.jwt)
                || order.contains(.http),
            needs: "tenancy.fromCertificate, or jwt or http in authentication.order")
        warn(
            "authentication.certificateUser",
            unless: configuration.authentication.certificateUser == .commonName
                || order.contains(.certificate), needs: "certificate in authentication.order")
        return warnings
    }

    /// Finds the variables that configure a tenant whose name differs from another's only in case.
    private static func otherCases(
        _ tenancy: Configuration.Tenancy, _ origins: [String: OptionOrigin]
    ) -> [OptionError] {
        let groups = Dictionary(grouping: tenancy.tenants.keys.sorted()) { $0.text.lowercased() }
        return origins.compactMap { path, mark -> OptionError? in
            guard case .environment = mark, path.hasPrefix("tenants.") else { return nil }
            let name = path.split(separator: ".").dropFirst().dropLast().joined(separator: ".")
            guard let other = groups[name.lowercased()]?.first(where: { $0.text != name }) else {
                return nil
            }
            return OptionError(
                mark, "configures tenant '\(name)', not '\(other)'; tenant names distinguish case")
        }.sorted { $0.mark.text < $1.mark.text }
    }
}
