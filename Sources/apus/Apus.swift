import ArgumentParser
import Broker

/// The `apus` command line.
@main
struct Apus: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "apus", abstract: "A clustered, multi-tenant MQTT broker.",
        version: Release.version,
        subcommands: [
            ServeCommand.self, CheckCommand.self, PasswdCommand.self, APIKeyCommand.self,
            CtlCommand.self,
        ])
}

/// The version of this build.
enum Release {
    static let version = NodeVersion.text
}
