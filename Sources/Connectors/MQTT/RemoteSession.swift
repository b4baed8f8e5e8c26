import Base
import EventLoops
import MQTT
import Sinks

/// A bridge's session at the remote broker, over one connection at a time. It is persistent if
/// the bridge subscribes. Confined to the connector's thread.
final class RemoteSession {
    /// One way to write CONNECT.
    private typealias Dialect = (version: ProtocolVersion, hasBridgeFlag: Bool)

    private static let receiveMaximum: UInt16 = 1_024
    /// AWS IoT accepts no more.
    private static let filtersPerSubscribe = 8

    let remote: RemoteBroker
    private let clientID: String
    private let filters: [[UInt8]]
    /// In the order in which they are tried.
    private var dialects: [Dialect] = []
    private let context: ConnectorContext
    /// Nil unless the broker has accepted the bridge.
    private(set) var socket: RemoteSocket?
    private var lastPing = Instant.zero
    private var hasSubscribed = false
    /// The losses that have not been reported yet.
    private var losses = SourceBatch()

    init(
        _ remote: RemoteBroker, clientID: String, filters: [[UInt8]], needsNoLocal: Bool,
        _ context: ConnectorContext
    ) throws(ConnectorFailure) {
        self.remote = remote
        self.clientID = clientID
        self.filters = filters
        self.context = context
        if remote.mayUseVersion5 { dialects.append((.v5, false)) }
        if remote.version != .v5 {
            if remote.triesBridgeFlag, !filters.isEmpty { dialects.append((.v311, true)) }
            if !needsNoLocal { dialects.append((.v311, false)) }
        }
        _ = try (connectOptions(), password())
    }

    deinit { socket?.close() }

    var deadline: Deadline {
        Deadline(remote.timeout, for: remote.address.description, context.cancellation)
    }

    func open() throws(ConnectorFailure) -> RemoteSocket {
        if let socket { return socket }
        let socket = try deadline.connect(to: remote.address.host, connect)
        self.socket = socket
        if hasSubscribed, socket.input.connack?.sessionPresent == false {
            losses.warning =
                "\(remote.address) has lost the bridge's session, and the messages queued in it"
        }
        do {
            try subscribe(socket)
        } catch {
            close()
            throw error
        }
        return socket
    }

    /// Reads what has arrived, and pings a broker that has been silent.
    func maintain(waiting: Duration = .zero) throws(ConnectorFailure) {
        let socket = try open()
        let granted = socket.input.connack?.properties.serverKeepAlive ?? 0
        let keepAlive = granted > 0 ? .seconds(granted) : remote.keepAlive
        let quietSince = min(max(socket.lastInput, lastPing), socket.lastOutput)
        if Deadline.now - quietSince >= min(keepAlive / 2, remote.timeout) {
            if socket.input.pingsPending == 0 { lastPing = Deadline.now }
            if socket.input.pingsPending == 0 || Deadline.now - socket.lastOutput >= keepAlive / 2 {
                socket.startPing()
            }
        }
        socket.turn(waiting: waiting)
        let silence = Deadline.now - max(lastPing, socket.lastInput)
        guard socket.failure != nil || (socket.input.pingsPending > 0 && silence > remote.timeout)
        else { return }
        let failure = socket.failure
        close()
        throw failure
            ?? ConnectorFailure(
                .temporary, "timed out: \(remote.address) does not respond to pings")
    }

    func close() {
        if let (unread, dropped) = socket?.input.takeMessages() {
            losses.dropped += dropped + unread.count { $0.qos == .atMostOnce }
        }
        socket?.close()
        socket = nil
    }

    /// A batch without messages that reports what was lost since the last call.
    func takeLosses() -> SourceBatch {
        defer { losses = SourceBatch() }
        return losses
    }

    private func connect(to address: IPAddress) throws(ConnectorFailure) -> RemoteSocket {
        let options = try connectOptions()
        for (index, dialect) in dialects.enumerated() {
            let socket = try RemoteSocket(
                to: remote.address, at: address, options, version: dialect.version)
            let code: ReasonCode
            do {
                code = try logIn(socket, dialect)
            } catch {
                socket.close()
                guard socket.wasClosedByPeer else { throw error }
                // A close is no reason to give up MQTT 5: the broker may be restarting.
                if dialect.hasBridgeFlag, index + 1 < dialects.count { continue }
                throw ConnectorFailure(
                    .temporary,
                    "\(error) before CONNACK; if that persists, check mqtt.tls and version")
            }
            if code == .success { return socket }
            socket.close()
            if code != .unsupportedProtocolVersion { throw refusal("the connection", code) }
        }
        throw ConnectorFailure(
            .configuration,
            "\(remote.address) refused the protocol version; check mqtt.version. Overlapping "
                + "topics in a two-way bridge need MQTT 5 or mosquitto's bridge flag")
    }

    private func logIn(_ socket: RemoteSocket, _ dialect: Dialect) throws(ConnectorFailure)
        -> ReasonCode
    {
        var packet = ConnectPacket(
            version: dialect.version, cleanStart: filters.isEmpty,
            keepAlive: UInt16(clamping: remote.keepAlive.components.seconds),
            clientID: Array(clientID.utf8))
        packet.isBridge = dialect.hasBridgeFlag
        packet.username = remote.user.map { Array($0.utf8) }
        packet.password = try password()
        packet.properties.receiveMaximum = Self.receiveMaximum
        packet.properties.sessionExpiryInterval = filters.isEmpty ? 0 : .max
        try socket.wait(deadline) { socket.isConnected }
        socket.write(packet.encode)
        try socket.wait(deadline) { socket.input.connack != nil }
        return socket.input.connack?.reasonCode ?? .unspecifiedError
    }

    private func subscribe(_ socket: RemoteSocket) throws(ConnectorFailure) {
        let options = SubscriptionOptions(
            maximumQoS: .atLeastOnce, noLocal: true, retainAsPublished: true,
            retainHandling: .sendIfNew)
        for start in stride(from: 0, to: filters.count, by: Self.filtersPerSubscribe) {
            let part = filters[start...].prefix(Self.filtersPerSubscribe)
            let request = SubscribeRequest(
                packetID: .max - UInt16(start),
                entries: part.map { .init(filter: $0, options: options) })
            socket.input.suback = nil
            socket.write { request.encode(socket.input.version, into: &$0) }
            // A resumed session's backlog comes before SUBACK, and may exceed what can be held.
            try socket.wait(deadline) { socket.input.suback != nil || socket.input.isFull }
            for (filter, code) in zip(part, socket.input.suback?.reasonCodes ?? [])
            where code.isFailure {
                throw refusal(
                    "the subscription to \(String(decoding: filter, as: UTF8.self))", code)
            }
            hasSubscribed = true
        }
    }

    private func refusal(_ what: String, _ code: ReasonCode) -> ConnectorFailure {
        let passing: [ReasonCode] = [
            .serverUnavailable, .serverBusy, .quotaExceeded, .connectionRateExceeded,
            .implementationSpecificError, .useAnotherServer,
        ]
        let reason = "\(remote.address) refused \(what): \(code.explanation)"
        guard !passing.contains(code) else { return ConnectorFailure(.temporary, reason) }
        return ConnectorFailure(
            .configuration,
            reason + "; check mqtt.user, passwordFile and clientID, and its access rules")
    }

    private func password() throws(ConnectorFailure) -> [UInt8]? {
        guard let file = remote.password else { return nil }
        let password = Array(try context.secrets.line(of: file).utf8)
        guard password.count <= UInt16.max else {
            throw ConnectorFailure(.configuration, "\(file.name) is too long for an MQTT password")
        }
        return password
    }

    private func connectOptions() throws(ConnectorFailure) -> ConnectOptions {
        var options = ConnectOptions()
        options.timeout = remote.timeout
        guard let tls = remote.tls else { return options }
        var files = TLSClientOptions(authorities: try tls.authorities.map(context.secrets.path))
        if let (certificate, key) = tls.identity {
            files.certificate = try TLSCertificateFiles(
                chain: context.secrets.path(of: certificate), key: context.secrets.path(of: key))
        }
        files.protocols = tls.alpn.map { [$0] } ?? []
        options.serverName = tls.serverName ?? remote.address.host
        do {
            options.tls = try TLSContext.client(files)
        } catch {
            throw ConnectorFailure(.configuration, error.description)
        }
        return options
    }
}
