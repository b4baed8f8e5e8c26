import Backups
import CommandLines
import Ctl
import EventLoops
import Glibc
import KV

/// `apus restore`: makes the data directory of a new single node from a backup.
struct RestoreCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "restore", abstract: "Make a new single node from a backup.",
        discussion: """
            Run it as the user that will run the node. The node begins a new cluster, which \
            nodes with empty directories can join. Its sinks, sources and webhooks are paused \
            until you run `apus ctl cluster resume`.
            """)

    @Argument(help: "The backup.", completion: .directory) var directory: String
    @Option(help: "The data directory to create. It must be new or empty.", completion: .directory)
    var data: String
    @Flag(help: "Keep the messages whose Message Expiry Interval has ended since the backup.")
    var keepExpired = false

    func run() throws {
        do {
            let target = try RestoreTarget(data)
            let backup = try Backup(verifying: directory)
            let aged = AgedSource(backup, at: Clocks.wall)
            let source: any RestoreSource = keepExpired ? backup : aged
            try PausedSource(source).restore(
                to: target, rangeCounts: RangeCounts(loops: LoopGroup.defaultWorkerCount),
                process: getpid(), now: { Clocks.boot })
            let headline =
                "Restored to \(data.printable). Start one node with this directory, without "
                + "cluster.nodes and cluster.join."
            print(backup.report(headline).text)
            print(
                "\nSinks, sources and webhooks are paused. When this node replaces the old "
                    + "cluster, resume those that were running: apus ctl cluster resume")
            guard aged.expiredMessages > 0 else { return }
            print(
                "\nExpired messages: \(aged.expiredMessages). Their Message Expiry Interval has "
                    + "ended, so the node will drop them. To keep them, restore into an empty "
                    + "directory with --keep-expired.")
        } catch {
            Terminal.printError("error: " + "\(error)".printable)
            throw ExitCode.failure
        }
    }
}
