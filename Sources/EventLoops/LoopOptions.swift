import Base

/// The kernel I/O interface that a loop uses.
package enum PollerKind: String, CaseIterable, Sendable {
    case epoll
    /// epoll finds the ready sockets, and io_uring reads and writes them in batches.
    case uring
    /// io_uring where it works, else epoll.
    case automatic
}

/// The loop settings that an operator or a test may choose, including the limit of every buffer and
/// queue in a loop.
package struct LoopOptions: Sendable {
    package var poller: PollerKind
    /// The number of worker loops to start. See `LoopGroup.defaultWorkerCount`.
    package var workers: Int
    /// Whether to start one extra loop, indexed after the workers. It has no listeners and is not
    /// pinned to a processor, so that time-critical work does not queue behind clients.
    package var hasClusterLoop = false
    /// Whether one thread runs all workers while their load is light.
    package var carrier = CarrierMode.never
    /// Whether that thread also runs the cluster loop, which must then have no sockets.
    package var carriesClusterLoop = false
    /// Whether listeners refuse connections until `LoopGroup.open`.
    package var opensLater = false
    /// Whether each worker loop is pinned to one processor.
    package var pinsThreads = true
    /// The name of each worker's thread, before its number.
    package var threadName = "loop"
    /// The maximum number of connections per loop, including those that are still closing.
    package var connectionsMax = 1 << 21
    /// The maximum number of connections accepted per listener and turn.
    package var acceptsPerTurn = 64
    /// How long accepting pauses when the process is out of descriptors.
    package var acceptPause = Duration.milliseconds(100)
    /// The maximum number of events handled per turn.
    package var eventsPerTurn = 512
    /// The size of the loop's read buffer. Once this many bytes have been read from a connection,
    /// the rest waits for the next turn.
    package var readSize = 256 * 1024
    /// The bytes read per turn from all connections together that have more input than one read
    /// takes. They are served in rotation.
    package var busyBytesPerTurn = 512 * 1024
    /// The maximum number of bytes written to one connection per turn.
    package var writeMax = 1024 * 1024
    /// The default limit on a connection's unconsumed input, until the handler sets its own.
    package var inputLimit = 64 * 1024
    /// `outputDrained` is called when output that exceeded `outputHigh` falls to `outputLow`.
    package var outputHigh = 256 * 1024
    package var outputLow = 64 * 1024
    /// How long flushing may take after `close(afterFlush:)`, and how long the peer then has to
    /// close its side.
    package var flushTime = Duration.seconds(10)
    package var lingerTime = Duration.seconds(1)
    /// If set, the peer gets this much further time whenever it sends more. The handler must then
    /// be able to close such connections when it needs their room.
    package var lingerRenewal: Duration?
    /// The combined timeout for a connection's PROXY header and TLS handshake.
    package var handshakeTime = Duration.seconds(10)
    package var tls = TLSLimits()
    /// The number of mail blocks that one ring holds. While the ring is full, mail accumulates at
    /// the sender.
    package var mailRingCapacity = 64
    /// A ring that holds this many bytes is full too.
    package var mailRingBytes = 16 * 1024 * 1024
    /// A loop takes no further block from a sender in a turn once it has taken this many bytes.
    package var mailBytesPerTurn = 1024 * 1024
    /// The maximum number of timers fired per turn. The rest fire in the next turn.
    package var timersPerTurn = 4096
    /// Datagram limits: the number of sockets per loop, the largest datagram accepted, the number
    /// read from one socket per turn, and the size of the kernel's receive buffer.
    package var datagramSocketsMax = 8
    package var datagramBytesMax = 2048
    package var datagramsPerTurn = 256
    package var datagramBufferSize = 1024 * 1024
    /// The size of each `SocketRing` in the kernel.
    package var uringEntries = SocketRing.slotCount

    package init(poller: PollerKind = .automatic, workers: Int = 1) {
        self.poller = poller
        self.workers = workers
    }

    /// The total number of loops, including the cluster loop.
    package var loops: Int { workers + (hasClusterLoop ? 1 : 0) }

    /// Index of the cluster loop, if there is one.
    package var clusterLoop: WorkerIndex { WorkerIndex(UInt16(truncatingIfNeeded: workers)) }

    /// Asserts the relations between options that the code relies on.
    func check() {
        invariant(workers > 0 && workers < Int(UInt16.max), "invalid loop count \(workers)")
        // A connection index must fit in the 28 bits that a poller token reserves for it.
        invariant(
            connectionsMax > 0 && connectionsMax < 1 << 28,
            "invalid connection limit \(connectionsMax) per loop")
        // A small buffered tail is copied to the front of the read buffer, and space must remain
        // after it.
        invariant(readSize >= 4 * EventLoop.smallTailMax, "read size \(readSize) is too small")
        invariant(outputLow < outputHigh, "low watermark \(outputLow) >= high \(outputHigh)")
    }
}

/// The address that a listener binds to.
package enum ListenerAddress: Hashable, Sendable {
    /// An IPv4 or IPv6 address. With port 0, the kernel chooses one port, which all loops share.
    case ip(PeerAddress)
    /// A Unix socket path. A stale socket file at the path is replaced.
    case unix(path: String)
}

extension ListenerAddress {
    package init(_ address: ListenAddress) {
        switch address {
        case .ip(let ip, let port): self = .ip(PeerAddress(ip, port: port))
        case .unix(let path): self = .unix(path: path)
        }
    }

    /// The address in the form that an operator writes.
    package var text: String {
        switch self {
        case .ip(let address): address.description
        case .unix(let path): "unix:" + path
        }
    }
}

/// The options of one listener, which is open on every loop.
package struct ListenerOptions: Sendable {
    package var address: ListenerAddress
    /// The listen backlog: how many connections the kernel completes while the loop is busy.
    package var backlog = 4096
    package var noDelay = true
    /// Limits the unsent bytes that the kernel buffers for a slow peer (TCP_NOTSENT_LOWAT). Without
    /// it, megabytes would accumulate before the slow peer was noticed, and all later output would
    /// queue behind them. A small send buffer would also throttle fast, distant clients.
    package var unsentMax = 256 * 1024
    /// The idle time in seconds before TCP keep-alive probes start, or nil to disable them.
    package var keepAliveSeconds: Int? = 60
    package var keepAliveProbeSeconds = 15
    package var keepAliveProbes = 4
    /// Whether an IPv6 listener refuses IPv4 peers.
    package var isIPv6Only = false
    /// Whether the listener also accepts before `LoopGroup.open` (if `LoopOptions.opensLater` is
    /// set) and while the loops drain. Its connections carry the traffic of many clients, so they
    /// are read in every turn, regardless of `LoopOptions.busyBytesPerTurn`.
    package var isAlwaysOpen = false
    /// The combined timeout for the PROXY header and the TLS handshake on this listener, or nil to
    /// use `LoopOptions.handshakeTime`.
    package var handshakeTime: Duration?
    /// If set, connections must start with a PROXY header and come from the given networks.
    package var proxy: ProxyOptions?
    /// If set, connections use TLS, which starts after the PROXY header if there is one.
    package var tls: TLSContextStore?
    /// Whether `LoopHandler.arrived` is called before the PROXY header, with the proxy's address.
    package var admitsBeforeProxyHeader = false
    /// Whether a connection stays open for output after its peer has stopped sending. The handler
    /// gets `inputEnded`, and must close the connection itself.
    package var allowsHalfClose = false
    /// If set, a peer that begins with a capital letter instead of a TLS record gets this text
    /// without encryption, and is disconnected.
    package var plainTextRefusal: String?

    package init(address: ListenerAddress) { self.address = address }
}

/// Why the loops could not be started. The text is for the operator and includes the remedy if
/// there is one.
package enum LoopError: Error, Equatable, CustomStringConvertible {
    case cannotListen(on: String, reason: String)
    case pollerUnavailable(PollerKind, reason: String)
    case cannotStart(reason: String)

    package var description: String {
        switch self {
        case .cannotListen(let position, let reason): "cannot listen on \(position): \(reason)"
        case .pollerUnavailable(let kind, let reason):
            "poller \(kind.rawValue) is not available here: \(reason)"
        case .cannotStart(let reason): "cannot start a loop: \(reason)"
        }
    }
}
