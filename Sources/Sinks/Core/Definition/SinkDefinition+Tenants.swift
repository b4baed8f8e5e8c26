import Policy

/// What differs in a sink for all tenants.
extension SinkDefinition {
    /// Stands for all tenants wherever a sink's tenant is written or shown.
    package static let allTenants = "*"

    /// Nil for all tenants. Such a sink cannot have the fields that need one queue for each
    /// partition, or one tenant to publish in.
    static func tenant(of reader: DefinitionReader) throws(DefinitionError) -> TenantName? {
        guard reader.hasAllTenants else {
            return try reader.value("tenant", DefinitionReader.name) ?? .standard
        }
        let other = #"tenant: "*""#
        try reader.refuse(["from", "outageMaxAge", "outageQoS0Only"], with: other)
        if try reader.flag("retained") == true { try reader.refuse(["retained"], with: other) }
        if let postgres = try? reader.object("postgres", nil) {
            try postgres.refuse(["progressTable"], with: other)
        }
        guard let mqtt = try? reader.object("mqtt", nil) else { return nil }
        try mqtt.refuse(["inbound", "stateTopic", "remoteStateTopic"], with: other)
        if try mqtt.flag("resendRetained") == true {
            try mqtt.refuse(["resendRetained"], with: other)
        }
        guard try BridgedTopics(mappingsOf: mqtt, .inbound) == nil else {
            throw mqtt.error(
                "mappings", "cannot receive messages with \(other)",
                "use direction: out, and define a source for each tenant that receives")
        }
        return nil
    }

    /// For the features that only a sink of one tenant has, such as `from`.
    package var homeTenant: TenantName { tenant ?? .standard }

    package func serves(_ name: TenantName) -> Bool { tenant == nil || tenant == name }

    /// Whether a template or the condition reads `tenant`, which older releases cannot parse.
    package var usesTenantField: Bool {
        condition?.uses(.tenant) == true
            || destination.described.templates.contains { $0.uses(.tenant) }
    }

    /// The risks of the definition that do not forbid it.
    package var warnings: [String] {
        let output = destination.described
        let hidesTenant =
            tenant == nil && !output.addsTenant && !output.templates.contains(where: \.showsTenant)
        let hidden =
            "the destination cannot tell the tenants apart; add ${tenant} to a template in "
            + destination.kind
        return [output.warning, hidesTenant ? hidden : nil].compactMap { $0 }
    }
}

extension DefinitionReader {
    /// Whether this whole definition has `tenant: "*"`.
    var hasAllTenants: Bool { self["tenant"]?.string == SinkDefinition.allTenants }
}
