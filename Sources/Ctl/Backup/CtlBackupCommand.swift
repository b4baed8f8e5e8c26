import Backups
import Base
import CommandLines
import EventLoops

/// `apus ctl backup`: backs up a running cluster.
struct CtlBackupCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "backup", abstract: "Back up the cluster.", subcommands: [Create.self])

    /// `apus ctl backup create`.
    struct Create: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Copy sessions, retained messages and the configuration to this host.",
            discussion: """
                The cluster keeps running. The backup holds everything that was acknowledged \
                before it began and has not been consumed. It includes password hashes and \
                payloads, so it needs an admin key for the whole cluster. See also \
                'apus backup verify' and 'apus restore'.
                """)

        @Argument(help: "A new or empty directory.", completion: .directory) var directory: String

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            let writer = try BackupDownload.writing { () throws(FileError) in
                try BackupWriter(directory, startedAt: Clocks.wall)
            }
            var download = BackupDownload(client, to: writer)
            do {
                try download.run()
            } catch {
                writer.discard()
                throw error
            }
            do {
                return try Backup(verifying: directory)
                    .report("The backup in \(directory.printable) is complete.")
            } catch {
                throw CtlError(.refused, "the backup was written, but fails its check: \(error)")
            }
        }
    }
}
