import Backups
import Base
import CommandLines
import ConfigurationFiles
import Ctl
import EventLoops
import Glibc
import KV
import Migration
import NodeRuntime
import NodeSetup

/// `apus migrate mosquitto`: makes the configuration and data of a node from those of mosquitto.
struct MigrateMosquittoCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "mosquitto",
        abstract: "Make a node's configuration and data from a mosquitto installation.",
        discussion: """
            Stop mosquitto first, so that it saves its sessions and messages. Its files are only \
            read. The report begins with the clients that lose access. If stored messages or \
            subscriptions would be lost, the command writes nothing.
            """)

    @Argument(help: "The mosquitto.conf.", completion: .file()) var file: String
    @Option(help: "The directory to create. It must be new or empty.", completion: .directory)
    var output: String
    @Option(
        help: "Look for absolute paths below this directory, as for a container's volumes.",
        completion: .directory)
    var root: String?
    @Option(help: "The mosquitto.db, instead of the configured one.", completion: .file())
    var database: String?
    @Flag(help: "Leave out sessions and messages.") var noDatabase = false
    @Option(help: "The version of mosquitto, such as 1.6 or 2.0, whose defaults apply.")
    var mosquittoVersion: String?
    @Flag(help: "Migrate even if stored messages or subscriptions would be lost.")
    var acceptLoss = false

    func validate() throws {
        if output.isEmpty { throw ValidationError("--output needs a directory") }
        if let mosquittoVersion, MosquittoVersion(mosquittoVersion) == nil {
            throw ValidationError("--mosquitto-version must be 1.5, 1.6, 2.0 or 2.1")
        }
        if noDatabase, database != nil {
            throw ValidationError("give either --database or --no-database, not both")
        }
    }

    func run() throws {
        do {
            let names = FileBytes.exists(output) ? try Directory.names(in: output) : []
            guard names.allSatisfy({ $0 == "lost+found" }) else {
                throw FileError(path: output, problem: "is not empty; use a new directory")
            }
            let migration = try MosquittoMigration(
                MosquittoFiles(configuration: file, root: root),
                database: noDatabase ? .skipped : database.map { .file($0) } ?? .configured,
                version: mosquittoVersion.flatMap { MosquittoVersion($0) },
                hasIPv6Loopback: HostLookup.interfaceAddresses.contains(.v6Loopback), to: output,
                now: Clocks.wall)
            guard migration.losses.isEmpty || acceptLoss else {
                if let error = migration.versionError { throw error }
                reportHarm(migration)
                throw FileError(
                    path: file,
                    problem: "was not migrated, because stored data would be lost; remove the "
                        + "causes, or give --accept-loss")
            }
            try write(migration)
            report(migration)
        } catch {
            Terminal.printError("error: " + "\(error)".printable)
            throw ExitCode.failure
        }
    }

    /// apus.yaml comes last, so that an interrupted migration cannot be served.
    private func write(_ migration: MosquittoMigration) throws {
        let files = migration.output.files
        let yaml = migration.output.yaml
        do {
            try Directory.create(output + "/secrets")
            for (name, bytes) in files { try FileBytes.replace(output + "/" + name, with: bytes) }
            try check(yaml)
            if let error = migration.versionError { throw error }
            try migration.data.restore(
                to: RestoreTarget(output + "/data"),
                rangeCounts: RangeCounts(loops: LoopGroup.defaultWorkerCount), process: getpid(),
                now: { Clocks.boot })
        } catch {
            for name in files.keys { try? Directory.remove(file: output + "/" + name) }
            for name in ["/secrets", "/data"] { try? Directory.remove(folder: output + name) }
            throw error
        }
        try FileBytes.replace(output + "/apus.yaml", with: Array(yaml.utf8))
    }

    private func check(_ yaml: String) throws {
        let outcome = ConfigurationDecoder.decode([
            try ConfigurationFile.parse(yaml, path: "apus.yaml")
        ])
        let errors =
            outcome.errors.map(\.description) + CheckCommand.fileErrors(outcome.configuration)
        guard let first = errors.first else { return }
        throw FileError(path: file, problem: "gives a configuration that Apus refuses: " + first)
    }

    private func section(_ title: String, _ lines: [String]) {
        guard !lines.isEmpty else { return }
        print(title + ":\n" + lines.map { "  \($0.printable)\n" }.joined())
    }

    private func reportHarm(_ migration: MosquittoMigration) {
        section("Shut out, wholly or in part", migration.output.shutOut.lines)
        section("Stored data that is lost", migration.losses)
    }

    private func report(_ migration: MosquittoMigration) {
        reportHarm(migration)
        section("Carried over", migration.counts.map { "\($0.key): \($0.value)" })
        section("Not carried over, or different", migration.output.notes)
        section("Check before you start the node", migration.output.cautions.lines)
        if !migration.output.shutOut.lines.isEmpty {
            print("Some clients lose access. Read the first section before you go on.")
        }
        print("Start the node: apus serve --config \(output.printable)/apus.yaml")
        if !migration.data.connectors.isEmpty {
            print(
                "The bridges are paused. When this node replaces mosquitto, resume them: "
                    + "apus ctl cluster resume")
        }
        print(
            "Key for the console and apus ctl: \(output.printable)/\(MosquittoMigration.keyFile)"
        )
    }
}
