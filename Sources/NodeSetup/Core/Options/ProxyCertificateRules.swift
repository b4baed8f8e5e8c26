/// Validates `proxyCertificate` against the other options.
enum ProxyCertificateRules {
    static func problems(_ configuration: Configuration) -> [(option: String, text: String)] {
        configuration.listeners.compactMap { listener in
            let option = "listeners.\(listener.name).proxyCertificate"
            return problem(listener, configuration).map { (option, "\(option): \($0)") }
        }
    }

    private static func problem(
        _ listener: ListenerConfiguration, _ configuration: Configuration
    ) -> String? {
        guard listener.proxyCertificate != .none else { return nil }
        guard listener.kind.isForClients else { return "applies only to MQTT listeners; remove it" }
        guard listener.proxyProtocol else { return "requires proxyProtocol" }
        let limit = "a PROXY header has only the common name, so "
        if configuration.tenancy.fromCertificate != .none, listener.tenant.isEmpty {
            return limit + "remove tenancy.fromCertificate, or set the listener's tenant"
        }
        if configuration.authentication.certificateUser == .alternativeName {
            return limit + "remove authentication.certificateUser, or let Apus terminate TLS"
        }
        return nil
    }
}
