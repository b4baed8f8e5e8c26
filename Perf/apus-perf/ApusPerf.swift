import Base
import CommandLines
import Glibc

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
            RunCommand.self, PairCommand.self, FanInCommand.self, FanOutCommand.self,
            SharedCommand.self,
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
        if arguments == ["--version"] { return print(NodeVersion.text) }
        if arguments.last == "-h" { arguments[arguments.count - 1] = "--help" }
        // emqtt_bench gives its flags a value.
        for index in arguments.indices.dropFirst().reversed()
        where ["-r", "--retain", "-S", "--ssl", "--ws"].contains(arguments[index - 1]) {
            guard index < arguments.count, let isSet = Bool(arguments[index]) else { continue }
            arguments.removeSubrange((isSet ? index : index - 1)...index)
        }
        let outcome = ForgivingParser(self).run(arguments)
        print(outcome.output, terminator: "")
        StandardError.write(outcome.errors)
        exit(outcome.status)
    }
}
