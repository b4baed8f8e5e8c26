import Base
import CommandLines
import ConfigurationFiles
import FoundationEssentials
import NodeSetup

/// The command-line arguments that select option sources.
struct OptionArguments: ParsableArguments {
    @Argument(help: "The same as --config.", completion: .file())
    var file: String?

    @Option(
        name: .shortAndLong, help: "The configuration file (YAML). Without it, none is read.",
        completion: .file())
    var config: String?

    @Option(
        name: .long,
        help: ArgumentHelp("Override one option. May be repeated.", valueName: "name=value"),
        completion: .options)
    var set: [String] = []

    @Option(
        name: .long, help: "The data directory; the same as --set dataDirectory=DIR.",
        completion: .directory)
    var data: String?

    var path: String? { config ?? file }

    func validate() throws {
        guard let file else { return }
        if file.utf8.contains(UInt8(ascii: "=")), !FileBytes.exists(file) {
            throw ValidationError("each NAME=VALUE needs its own --set")
        }
        if config != nil { throw ValidationError("give either '\(file)' or --config, not both") }
    }

    /// Loads all sources in order of increasing precedence.
    func load() -> ConfigurationDecoder.Outcome {
        var errors: [OptionError] = []
        var sources: [OptionValue] = []
        if let path {
            do throws(OptionError) {
                sources.append(try ConfigurationFile.load(path))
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
        outcome.errors = errors + environment.errors + arguments.errors + outcome.errors
        outcome.warnings = environment.warnings + outcome.warnings
        return outcome
    }
}
