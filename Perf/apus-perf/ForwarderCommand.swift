import CommandLines
import EventLoops
import PerfLoad

/// Runs the stateless forwarder until the process is terminated.
struct ForwarderCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "forwarder",
        abstract: "Copies messages between sockets without sessions, as a baseline for brokers.",
        discussion: """
            Listens on 127.0.0.1. Supports MQTT 3.1 and 3.1.1, QoS 0 and 1, exact filters and \
            filters that end in #. It authenticates, stores and resends nothing.
            """)

    @Option(name: [.short, .long], help: "Port to listen on.")
    var port: UInt16 = 1883

    @Option(help: "The poller: epoll or uring.")
    var poller = PollerKind.epoll

    func run() throws { try Forwarder(port: port, poller: poller).wait() }
}
