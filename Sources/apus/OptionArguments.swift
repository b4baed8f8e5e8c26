import ArgumentParser
import ConfigurationFiles
import FoundationEssentials
import Policy

/// The command-line arguments that select option sources.
struct OptionArguments: ParsableArguments {
    @Option(name: .long, help: "The configuration file (YAML).")
    var config: String?

    @Option(
        name: .long,
        help: ArgumentHelp("Override one option. May be repeated.", valueName: "name=value"))
    var set: [String] = []

    @Option(name: .long, help: "The data directory; the same as --set dataDirectory=DIR.")
    var data: String?

    /// Loads all sources in order of increasing precedence.
    func load() -> ConfigurationDecoder.Outcome {
        var errors: [OptionError] = []
        var sources: [OptionValue] = []
        if let config {
            do throws(OptionError) {
                sources.append(try ConfigurationFile.load(config))
            } catch {
                errors.append(error)
            }
        }
        let variables = ProcessInfo.processInfo.environment.map { (name: $0.key, value: $0.value) }
        let environment = OptionSources.environment(variables)
        let arguments = OptionSources.commandLine(
            set + (data.map { ["dataDirectory=" + $0] } ?? []))
        sources += environment.options + arguments.options
        var outcome = ConfigurationDecoder.decode(sources)
        outcome.errors = errors + arguments.errors + outcome.errors
        outcome.warnings = environment.warnings + outcome.warnings
        return outcome
    }
}
