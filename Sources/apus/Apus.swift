import ArgumentParser
import Broker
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
            BackupCommand.self, RestoreCommand.self, FsckCommand.self,
            HealthCommand.self, CtlCommand.self,
        ])

    static func main() {
        HTTPTransport.prepareProcess()
        main(nil)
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
