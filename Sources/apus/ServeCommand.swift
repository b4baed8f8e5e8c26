import Base
import CommandLines
import Ctl
import NodeSetup

/// `apus serve`: runs a node.
struct ServeCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "serve", abstract: "Run a node.",
        discussion: """
            Without a configuration, the node serves only this host: MQTT on port 1883, and the \
            web console on http://127.0.0.1:8091/. 'man apus.yaml' lists the options.

            This apus.yaml admits devices on other machines, as the users that 'apus ctl users \
            set' adds. Their passwords travel unencrypted until you add a TLS listener.

              listeners:
                tcp: 0.0.0.0:1883
                http: 127.0.0.1:8091
              authentication:
                order: [store]

            FILES:
              ./data                The default data directory.
              /etc/apus/apus.yaml   The configuration of the package's service.
              /var/lib/apus         The data directory of that service.

            ENVIRONMENT:
              APUS_*                Overrides the file: APUS_LOG__LEVEL sets log.level.
              NOTIFY_SOCKET         Where the node reports its state to systemd.

            SIGNALS:
              SIGHUP                Reloads the configuration and its files.
              SIGTERM, SIGINT       Stops gracefully; a second signal stops at once.

            EXIT STATUS:
              0                     The node was asked to stop.
              1                     The configuration or one of its files is invalid.
              2                     An address, the poller or the disk is unusable.
              3                     The event loops did not stop in time.
              4                     The node is no longer a member of its cluster.
              64                    The command line is invalid.
            """)

    @OptionGroup var options: OptionArguments

    @Flag(help: "Print the effective configuration with the origin of every value, and exit.")
    var printConfig = false

    @Option(
        name: .long,
        help: "When ready, write the PID and the bound addresses to this file as JSON.",
        completion: .file())
    var readyFile: String?

    func run() throws {
        let outcome = options.load()
        if options.path == nil, FileBytes.exists("apus.yaml") {
            Terminal.printError(
                "warning: ./apus.yaml is not read; to use it, add --config apus.yaml")
        }
        for warning in outcome.warnings { Terminal.printError("warning: \(warning)") }
        for error in outcome.errors { Terminal.printError("error: \(error)") }
        if !outcome.errors.isEmpty { throw ExitCode.failure }
        if printConfig {
            do {
                try Terminal.write(Array(ConfigurationPages.render(outcome).utf8))
            } catch {
                if !error.isClosedPipe { throw error }
            }
            return
        }
        try Serve.run(outcome.configuration, readyFile: readyFile) { options.load() }
    }
}
