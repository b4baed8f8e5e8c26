import Policy

/// The options under `sinks`. The sinks themselves are replicated records.
package struct SinkConfiguration: Equatable, Sendable {
    package var secretsDirectory = "/etc/apus/secrets"
    package var kafkaLibrary = ""
    package var postgresLibrary = ""
    package var countMax = StoredLimits.connectorsByDefault

    package init() {}

    static let rows: [OptionRow<Configuration>] = [
        .integer(
            "sinks.countMax", \.sinks.countMax, 1...StoredLimits.countMax(of: .connector), .restart,
            "Most sinks and sources in the cluster. Each of their partitions takes a thread."),
        .text(
            "sinks.secretsDirectory", \.sinks.secretsDirectory, "a path", .restart,
            "The only folder from which sinks and sources read passwords, keys and certificates."),
        .text(
            "sinks.kafkaLibrary", \.sinks.kafkaLibrary, "a path", .restart,
            "The librdkafka to load. If unset, the system's is used."),
        .text(
            "sinks.postgresLibrary", \.sinks.postgresLibrary, "a path", .restart,
            "The libpq to load. If unset, the system's is used."),
    ]
}
