import Admin
import ArgumentParser
import Base
import Broker
import KV

/// `apus backup`: works on a backup without a running node.
struct BackupCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "backup", abstract: "Check a backup.",
        discussion: "'apus ctl backup create' makes a backup, and 'apus restore' restores it.",
        subcommands: [Verify.self])

    /// `apus backup verify`.
    struct Verify: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Check that a backup is complete and undamaged, and show what it holds.")

        @Argument(help: "The backup.", completion: .directory) var directory: String
        @Flag(help: "Print JSON.") var json = false

        func run() throws {
            do {
                let backup = try Backup(verifying: directory)
                try backup.report("The backup is intact.").write(asJSON: json)
            } catch {
                Terminal.printError(
                    "error: " + ((error as? CtlError)?.text ?? "\(error)").printable)
                throw ExitCode.failure
            }
        }
    }
}

extension Backup {
    /// Describes the backup below a headline.
    func report(_ headline: String) -> CtlReport {
        let json: JSONValue = [
            "cluster": .text(manifest.cluster),
            "clusterVersion": .integer(Int(manifest.clusterVersion.rawValue)),
            "startedAt": .integer(Int(clamping: manifest.startedAt.milliseconds)),
            "bytes": .integer(manifest.files.reduce(0) { $0 + $1.byteCount }),
            "sessions": .integer(contents.sessions),
            "subscriptions": .integer(contents.subscriptions),
            "queuedMessages": .integer(contents.queuedMessages),
            "retainedMessages": .integer(contents.retainedMessages),
            "configurationRecords": .integer(contents.configurationRecords),
        ]
        return CtlReport(json: json, text: headline + "\n\n" + json.details())
    }
}
