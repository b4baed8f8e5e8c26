import ConfigurationFiles
import NodeSetup

/// Reads the options of an embedded node, and refuses those that only `apus serve` implements.
enum EmbeddedOptions {
    /// The node shares the processors with its host program.
    private static let defaults = ["pinLoops=false"]
    private static let noWebhooks = "an embedded node calls no webhooks; use an EventSink instead"

    static func load(
        _ embedded: ApusNode.Configuration
    ) throws(ApusNode.Failure) -> (configuration: Configuration, warnings: [String]) {
        var sources = OptionSources.commandLine(defaults).options
        do throws(OptionError) {
            if let file = embedded.file { sources.append(try ConfigurationFile.load(file)) }
        } catch {
            throw ApusNode.Failure(.configuration, "\(error)")
        }
        let overrides = OptionSources.commandLine(
            embedded.options.sorted { $0.key < $1.key }.map { "\($0.key)=\($0.value)" })
        let outcome = ConfigurationDecoder.decode(sources + overrides.options)
        let problems =
            (overrides.errors + outcome.errors).map(\.description) + unsupported(outcome, embedded)
        guard problems.isEmpty else {
            throw ApusNode.Failure(.configuration, problems.joined(separator: "\n"))
        }
        var configuration = outcome.configuration.fittingWildcards()
        configuration.listeners.removeAll { $0.kind == .http }
        if embedded.authenticator != nil { CustomAuthenticator.prepare(&configuration) }
        return (configuration, outcome.warnings.map(\.description))
    }

    private static func unsupported(
        _ outcome: ConfigurationDecoder.Outcome, _ embedded: ApusNode.Configuration
    ) -> [String] {
        let listeners = outcome.configuration.listeners.filter { $0.kind == .http }
        let names = listeners.map { "listeners.\($0.name)" }
        let webhooks =
            outcome.configuration.webhooks.urls.isEmpty ? [] : ["webhooks.urls: \(noWebhooks)"]
        return webhooks
            + outcome.origins.keys.sorted().compactMap { name -> String? in
                if names.contains(name) {
                    return "\(name): an embedded node has no HTTP listener; set it to off"
                }
                if embedded.authenticator != nil, CustomAuthenticator.replaces(name) {
                    return "\(name): the custom authenticator replaces this option; remove it"
                }
                return nil
            }
    }
}
