import ArgumentParser
import Base
import CommandLines

/// The load generator, with one subcommand for each kind of load.
@main
struct ApusPerf: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "apus-perf",
        abstract: "Load-tests any MQTT broker, checks every message, and reports the cost.",
        discussion: """
            Write durations like 500ms, 30s or 1h30m. A bare number is in seconds, unless the \
            option says milliseconds. 'apus-perf --version' prints the release.
            """,
        subcommands: [
            PairCommand.self, FanInCommand.self, FanOutCommand.self, SharedCommand.self,
            PublishCommand.self, SubscribeCommand.self, ConnectCommand.self, IdleCommand.self,
            StormCommand.self, RetainCommand.self, OfflineCommand.self, MixedCommand.self,
            FairnessCommand.self, PresetCommand.self, AutoRateCommand.self, ReportCommand.self,
            CompareCommand.self, ForwarderCommand.self, FleetCommand.self,
            FleetGeneratorCommand.self,
        ],
        helpNames: .long)

    static func main() {
        var arguments = Array(CommandLine.arguments.dropFirst())
        // With a value, -h is the host and --version the protocol level, as in emqtt_bench.
        if arguments == ["--version"] { exit(withError: CleanExit.message(NodeVersion.text)) }
        if arguments.last == "-h" { arguments[arguments.count - 1] = "--help" }
        ForgivingParser(self).run(arguments)
    }
}
