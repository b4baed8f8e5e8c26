import Base
import EventLoops

/// The baseline of comparisons: a server that copies PUBLISH packets between sockets and keeps no
/// sessions. Its cost is that of the kernel and of one event loop.
///
/// It is not a broker. It checks no credentials, stores and resends nothing, and speaks only what
/// the generator needs: MQTT 3.1 and 3.1.1, QoS 0 and 1, exact filters and filters that end in `#`.
package final class Forwarder {
    /// The bound address, including a port that the kernel chose.
    package let address: ListenerAddress
    private let loops: LoopGroup

    private static let packetBytesMax = 16 << 20

    /// Starts one loop that listens on the loopback address.
    package init(port: UInt16, poller: PollerKind = .epoll) throws {
        _ = DescriptorLimit.raise()
        var options = LoopOptions(poller: poller, workers: 1)
        options.pinsThreads = false
        options.inputLimit = Self.packetBytesMax
        let listener = ListenerOptions(address: .ip(PeerAddress(.v4Loopback, port: port)))
        loops = try LoopGroup(options: options, listeners: [listener]) { ForwarderHandler($0) }
        address = loops.addresses[0]
    }

    deinit {
        loops.stop()
        loops.join()
    }

    /// Blocks until the process is terminated.
    package func wait() { loops.join() }
}
