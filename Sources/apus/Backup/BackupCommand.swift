import Backups
import Base
import CommandLines
import Ctl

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
