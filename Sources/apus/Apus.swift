import Base
import CommandLines
import Connectors
import Ctl
import Glibc
import Integrations

/// The `apus` command line.
@main
struct Apus: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "apus", abstract: "A clustered, multi-tenant MQTT broker.",
        version: Release.versionWithCommit,
        subcommands: [
            ServeCommand.self, CheckCommand.self, PasswdCommand.self, APIKeyCommand.self,
            BackupCommand.self, RestoreCommand.self, FsckCommand.self, MigrateCommand.self,
            HealthCommand.self, CtlCommand.self,
        ])

    private static let redirects = [
        "apus version": "apus --version", "apus ctl nodes": "apus ctl cluster status",
        "apus ctl status": "apus ctl cluster status",
        "apus ctl cluster nodes": "apus ctl cluster status",
        "apus ctl node list": "apus ctl cluster status",
        "apus ctl node status": "apus ctl cluster status",
        "apus ctl range list": "apus ctl cluster ranges",
    ]

    static func main() {
        SelfRestart.closeInheritedDescriptors()
        HTTPTransport.prepareProcess()
        BuiltInConnectors.prepareProcess()
        let arguments = Array(CommandLine.arguments.dropFirst())
        let outcome = ForgivingParser(self, redirects: redirects).run(arguments)
        print(outcome.output, terminator: "")
        StandardError.write(outcome.errors)
        exit(outcome.status)
    }
}

/// The version of this build.
enum Release {
    static let version = NodeVersion.text

    /// `Packaging/link.sh` adds the commit as a symbol when it links a binary for distribution, so
    /// that a new commit recompiles nothing. Other builds have only the version.
    static var versionWithCommit: String {
        guard let commit = dlsym(nil, "apus_build_commit") else { return version }
        return "\(version) (commit \(String(cString: commit.assumingMemoryBound(to: CChar.self))))"
    }
}
