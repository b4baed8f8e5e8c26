import Base
import CLinux

/// Options for an outgoing connection: source address, timeout and TLS.
package struct ConnectOptions: Sendable {
    /// The local address to bind to. With port 0, the kernel chooses a port that is free for this
    /// peer.
    package var source: PeerAddress?
    /// The combined timeout for connecting and the TLS handshake.
    package var timeout = Duration.seconds(10)
    package var noDelay = true
    /// The TLS context that encrypts the connection, or nil for plaintext.
    package var tls: TLSContext?
    /// The name that the server's certificate must match. Ignored without TLS.
    package var serverName: String?

    package init() {}
}

/// Whether a connection attempt has started. The handler receives the outcome later.
package enum ConnectResult: Equatable, Sendable {
    /// `connected` or `connectFailed` follows for this id, in a later turn.
    case started(ConnectionID)
    case failed(ConnectFailure)
}

/// Why a connection could not be opened.
package enum ConnectFailure: Error, Equatable, Sendable, CustomStringConvertible {
    /// The connection was refused: nothing is listening at the address.
    case refused
    /// There is no route to the address.
    case unreachable(errno: Int32)
    case timeout
    /// The TLS handshake failed. The text is suitable for showing to an operator.
    case handshake(String)
    /// This host is out of descriptors, memory or ports until other connections close.
    case exhausted(errno: Int32)
    /// The loop holds `connectionsMax` connections.
    case tableFull
    /// `close` was called, or the loop stopped.
    case closedByUs
    /// Any other system error.
    case broken(errno: Int32)

    init(errno: Int32) {
        switch errno {
        case ECONNREFUSED, ENOENT: self = .refused
        case ENETUNREACH, EHOSTUNREACH, ENETDOWN, EHOSTDOWN: self = .unreachable(errno: errno)
        case ETIMEDOUT: self = .timeout
        case EADDRNOTAVAIL, EADDRINUSE, EAGAIN, ENOSPC: self = .exhausted(errno: errno)
        default:
            self = System.isExhaustion(errno) ? .exhausted(errno: errno) : .broken(errno: errno)
        }
    }

    init(_ reason: CloseReason) {
        switch reason {
        case .reset(let errno): self.init(errno: errno)
        case .timeout: self = .timeout
        case .handshakeFailed(let text), .certificateRefused(let text, _, _):
            self = .handshake(text)
        case .closedByUs: self = .closedByUs
        case .peerClosed: self = .handshake("the server closed the connection during the handshake")
        case .inputLimit: self = .handshake("the server sent too much handshake data")
        }
    }

    package var description: String {
        switch self {
        case .refused: "connection refused"
        case .unreachable(let errno): "unreachable: " + System.describe(errno)
        case .timeout: "connection timed out"
        case .handshake(let text): text
        case .exhausted(let errno): "out of local resources: " + System.describe(errno)
        case .tableFull: "the loop's connection limit is reached"
        case .closedByUs: "connection attempt cancelled"
        case .broken(let errno): System.describe(errno)
        }
    }
}

/// The TLS parameters of an outgoing connection, kept until its handshake starts.
struct PendingTLSConnect {
    let tls: TLSContext
    let serverName: String?
    let ticket: TLSTicket?
}

/// Outgoing connections.
///
/// ```
///   connect -> .connecting -> (TLS: .handshake -> .sealed) or .open -> connected
///                        failed, timed out, closed locally          -> connectFailed
/// ```
/// The kernel signals the result of a connect by making the socket writable. The `writeBlocked`
/// flag is set until the write edge arrives.
extension EventLoop {
    /// Opens a connection. If the result is `started`, exactly one of `connected` and
    /// `connectFailed` is called later, never from within this call. Output appended before
    /// `connected` is discarded. With TLS, a `ticket` asks the server to resume its session.
    package func connect(
        to address: ListenerAddress, _ options: ConnectOptions, resuming ticket: TLSTicket? = nil
    ) -> ConnectResult {
        guard let index = table.take() else { return .failed(.tableFull) }
        let result = openSocket(to: address, options)
        guard result >= 0 else {
            table.release(index)
            return .failed(ConnectFailure(errno: -result))
        }
        let record = table[index]
        record.pointee.descriptor = result
        record.pointee.stage = .connecting
        record.pointee.flags.formUnion([.outgoing, .writeBlocked])
        record.pointee.inputLimit = UInt32(clamping: self.options.inputLimit)
        let id = table.id(of: index)
        guard poller.watchConnection(result, id) else {
            System.close(result)
            table.release(index)
            return .failed(.exhausted(errno: ENOMEM))
        }
        if let tls = options.tls {
            record.pointee.stageSlot = pendingTLSConnects.insert(
                PendingTLSConnect(tls: tls, serverName: options.serverName, ticket: ticket))
        }
        record.pointee.deadline = timers.schedule(
            at: System.now + options.timeout, token: id.rawValue,
            kind: TimerKind.connection.rawValue)
        return .started(id)
    }

    /// Whether the peer's kernel has accepted an outgoing connection. With TLS, that is before
    /// `connected`.
    package func isEstablished(_ id: ConnectionID) -> Bool {
        guard let record = table.find(id) else { return false }
        return record.pointee.stage != .connecting && !record.pointee.flags.contains(.closing)
    }

    /// Returns a socket that has started connecting, or a negated errno.
    private func openSocket(to address: ListenerAddress, _ options: ConnectOptions) -> Int32 {
        let family: Int32
        switch address {
        case .ip(let position): family = position.address.isV4 ? AF_INET : AF_INET6
        case .unix: family = AF_UNIX
        }
        let descriptor = apus_socket(family)
        guard descriptor >= 0 else { return descriptor }
        let result = begin(descriptor, to: address, options)
        guard result == 0 || result == -EINPROGRESS else {
            System.close(descriptor)
            return result
        }
        return descriptor
    }

    private func begin(
        _ descriptor: Int32, to address: ListenerAddress, _ options: ConnectOptions
    ) -> Int32 {
        switch address {
        case .unix(let path):
            return PeerAddress.withKernelForm(unixPath: path) {
                apus_connect(descriptor, $0, $1)
            } ?? -ENAMETOOLONG
        case .ip(let endpoint):
            if options.noDelay {
                _ = apus_set_option(descriptor, Int32(IPPROTO_TCP), TCP_NODELAY, 1)
            }
            if let source = options.source {
                // Defer the choice of port to `connect`, so that the port is reserved for this peer
                // only.
                _ = apus_set_option(descriptor, Int32(IPPROTO_IP), IP_BIND_ADDRESS_NO_PORT, 1)
                let bound = source.withKernelForm { apus_bind(descriptor, $0, $1) }
                if bound < 0 { return bound }
            }
            return endpoint.withKernelForm { apus_connect(descriptor, $0, $1) }
        }
    }

    /// Handles the kernel's result for a pending connect.
    func finishConnect(_ index: Int32) {
        let record = table[index]
        guard record.pointee.stage == .connecting, !record.pointee.flags.contains(.closing) else {
            return
        }
        let error = apus_socket_error(record.pointee.descriptor)
        guard error == 0 else { return beginClose(index, .reset(errno: error), flush: false) }
        let pendingTLSConnect = record.pointee.stageSlot
        record.pointee.stageSlot = -1
        if pendingTLSConnect >= 0 {
            startClientHandshake(index, pendingTLSConnects.remove(pendingTLSConnect))
        } else {
            record.pointee.stage = .open
            announceOutgoing(index)
        }
    }

    /// Notifies the handler that an outgoing connection has reached the last pipeline stage.
    func announceOutgoing(_ index: Int32) {
        let record = table[index]
        timers.cancel(record.pointee.deadline)
        record.pointee.deadline = .none
        record.pointee.flags.insert(.announced)
        counters.opened += 1
        handler?.connected(table.id(of: index))
    }

    /// Notifies the handler that an outgoing connection could not be opened.
    func reportConnectFailed(_ index: Int32, _ reason: CloseReason) {
        counters.openFailures += 1
        handler?.connectFailed(table.id(of: index), ConnectFailure(reason))
    }
}
