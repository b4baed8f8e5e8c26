import CommandLines

/// `apus migrate`: converts the files of other brokers, without a running node.
struct MigrateCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "migrate", abstract: "Convert the files of another broker.",
        subcommands: [
            MigrateMosquittoCommand.self, MigrateEMQXCommand.self, MigrateBifroMQCommand.self,
        ])
}
