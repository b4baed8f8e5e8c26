import ArgumentParser

/// The load generator, with one subcommand for each kind of load.
@main
struct ApusPerf: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "apus-perf",
        abstract: "Load-tests any MQTT broker, checks every message, and reports the cost.",
        subcommands: [
            PairCommand.self, FanInCommand.self, FanOutCommand.self, SharedCommand.self,
            PublishCommand.self, SubscribeCommand.self, ConnectCommand.self, IdleCommand.self,
            StormCommand.self, RetainCommand.self, OfflineCommand.self, MixedCommand.self,
            FairnessCommand.self, PresetCommand.self, AutoRateCommand.self, ReportCommand.self,
            CompareCommand.self, ForwarderCommand.self,
        ],
        helpNames: .long)
}
