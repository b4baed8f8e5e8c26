/// Whether the HTTP API needs a key, and where the node gets one.
extension Configuration {
    /// Whether the API refuses a request without a key, even from this host.
    package var requiresAPIKey: Bool { admin.protectsLogins || !admin.apiKeyFile.isEmpty }

    /// Whether the node writes a `GeneratedKey`.
    package var generatesAPIKey: Bool {
        admin.protectsLogins && admin.apiKeyFile.isEmpty && listeners.contains { $0.kind == .http }
    }
}
