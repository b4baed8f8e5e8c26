import Base
import EventLoops
import Glibc
import MQTT
import Sinks

/// One TCP or TLS connection to a broker, on an event loop of its own. The loop runs only during
/// `turn`, on the connector's thread. The owner must call `close`.
final class RemoteSocket: LoopHandler {
    /// Which inbound bytes renew a deadline.
    enum Patience {
        /// All. The response is sure to come, but may be behind the backlog of a resumed session.
        case wholeBacklog
        /// Those up to the first complete message, and a backlog that no ping has passed yet. The
        /// broker may withhold the response while it goes on sending, and nothing is published
        /// during the wait.
        case oneMessage
    }

    private static let packetBytesMax = (256 << 20) + FixedHeader.sizeMax

    private let loop: EventLoop
    private var id = ConnectionID.none
    private var isShutDown = false
    private let peer: RemoteAddress
    private let usesTLS: Bool
    private(set) var isConnected = false
    /// Why the connection has ended.
    private(set) var failure: ConnectorFailure?
    /// Whether it was the broker that ended it.
    private(set) var wasClosedByPeer = false
    private(set) var lastInput = Deadline.now
    private(set) var lastOutput = Deadline.now
    private var transfer = TransferWatch()
    /// Whether nothing has been written since the last ping.
    private var endsWithPing = false
    /// What the broker has agreed to. Nil until then.
    var keepAlive: Duration?
    var input: RemoteInput

    init(
        to peer: RemoteAddress, at address: IPAddress, _ options: ConnectOptions,
        version: ProtocolVersion
    ) throws(ConnectorFailure) {
        var limits = LoopOptions(poller: .epoll)
        limits.connectionsMax = 1
        limits.inputLimit = Self.packetBytesMax
        do throws(LoopError) {
            loop = try EventLoop(
                worker: WorkerIndex(0), fabric: MailFabric(workers: 1, ringCapacity: 2),
                options: limits, poller: .epoll, listeners: [])
        } catch {
            throw ConnectorFailure(.temporary, error.description)
        }
        (self.peer, usesTLS) = (peer, options.tls != nil)
        input = RemoteInput(version: version)
        loop.attach(self)
        switch loop.connect(to: .ip(PeerAddress(address, port: peer.port)), options) {
        case .started(let id): self.id = id
        case .failed(let cause): connectFailed(.none, cause)
        }
    }

    var descriptor: Int32 { loop.pollerDescriptor }

    /// Queues packets for the next turn.
    func write(_ encode: (inout ByteWriter) -> Void) {
        var writer = ByteWriter(capacity: 1_024)
        encode(&writer)
        guard !writer.isEmpty else { return }
        loop.append(id, writer.bytes)
        lastOutput = Deadline.now
        endsWithPing = false
    }

    /// Writes and reads. Unless a response is needed, it does not read while `input` is full.
    func turn(waiting: Duration, needsResponse: Bool = false) {
        var waiting = waiting
        repeat {
            input.dropsWhenFull = needsResponse
            if input.isFull, !needsResponse {
                loop.pauseReading(id)
                // The broker is not silent. It is not being read.
                lastInput = Deadline.now
            } else if isConnected {
                loop.resumeReading(id)
            }
            loop.turn(waitingAtMost: waiting)
            waiting = .zero
        } while !loop.isIdle && !needsResponse && !input.hasMessages && failure == nil
    }

    func wait(_ deadline: Deadline, _ patience: Patience = .wholeBacklog, until isDone: () -> Bool)
        throws(ConnectorFailure)
    {
        var deadline = deadline
        while !isDone() {
            if let failure { throw failure }
            renewWhileMoving(&deadline, patience)
            turn(waiting: .milliseconds(try deadline.slice()), needsResponse: true)
        }
    }

    /// A timeout means silence: on a slow link, a response waits behind other bytes. The broker
    /// must hear from the bridge during a long download too.
    func renewWhileMoving(_ deadline: inout Deadline, _ patience: Patience) {
        let countsInput = patience == .wholeBacklog || !input.hasMessages
        guard let socket = loop.socketDescriptor(of: id),
            transfer.hasAdvanced(socket, countsInput: countsInput)
                || !countsInput && mayBeBehindBacklog(socket)
        else { return }
        deadline = deadline.renewed
        if let keepAlive, Deadline.now - lastOutput >= keepAlive / 2 { startPing() }
    }

    /// A response that the broker has sent arrives before that to a later ping.
    private func mayBeBehindBacklog(_ socket: Int32) -> Bool {
        guard transfer.hasReceived(socket) else { return false }
        if !endsWithPing { startPing() }
        return input.pingsPending > 0
    }

    /// Returns once the broker has read everything that was written before.
    func ping(_ deadline: Deadline, _ patience: Patience) throws(ConnectorFailure) {
        startPing()
        try wait(deadline, patience) { input.pingsPending == 0 }
    }

    func startPing() {
        input.pingsPending += 1
        write(PingEncoding.pingreq)
        endsWithPing = true
    }

    func close(disconnects: Bool = true) {
        guard !isShutDown else { return }
        isShutDown = true
        if disconnects, input.connack?.reasonCode == .success, failure == nil {
            let packet = DisconnectPacket(reasonCode: .normalDisconnection)
            write { _ = packet.encode(input.version, limit: .max, into: &$0) }
        }
        loop.shutDown()
    }

    // MARK: The loop's events

    func connected(_ connection: ConnectionID) { isConnected = true }

    func connectFailed(_ connection: ConnectionID, _ cause: ConnectFailure) {
        let reason = "cannot connect to \(peer)\(usesTLS ? " with TLS" : ""): \(cause)"
        guard case .handshake = cause else { return failure = ConnectorFailure(.temporary, reason) }
        failure = ConnectorFailure(.configuration, reason + "; check mqtt.tls")
    }

    func received(_ connection: ConnectionID, bytes: UnsafeMutableRawBufferPointer) -> Int {
        guard failure == nil else { return bytes.count }
        lastInput = Deadline.now
        // By default, mosquitto would hold its next packets back for 40 ms.
        loop.acknowledgeSegments(id)
        let readOnly = UnsafeRawBufferPointer(bytes)
        do {
            return try input.read(RawSpan(_unsafeBytes: readOnly), time: loop.wallTime)
        } catch {
            failure = ConnectorFailure(error.kind, "\(peer) \(error)")
            wasClosedByPeer = input.disconnect != nil
            return bytes.count
        }
    }

    func closed(_ connection: ConnectionID, reason: CloseReason) {
        guard failure == nil else { return }
        wasClosedByPeer = reason != .closedByUs
        let detail = if case .handshakeFailed(let text) = reason { " (TLS: \(text))" } else { "" }
        failure = ConnectorFailure(.temporary, "\(peer) closed the connection" + detail)
    }

    func started(_ loop: EventLoop) {}
    func accepted(_ connection: ConnectionID, listener: Int, peer: PeerAddress, local: PeerAddress)
    {}
    func outputDrained(_ connection: ConnectionID) {}
    func fired(_ token: UInt64) {}
    func mail(_ bytes: UnsafeRawBufferPointer, from worker: WorkerIndex) {}
    func turnEnding() {}
    func draining() {}
}
