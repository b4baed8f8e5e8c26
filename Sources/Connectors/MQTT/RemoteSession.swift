import Base
import EventLoops
import MQTT
import Sinks

/// A bridge's session at the remote broker, over one connection at a time. By default, it is
/// persistent if the bridge subscribes. Confined to the connector's thread.
final class RemoteSession {
    /// One way to write CONNECT.
    private typealias Dialect = (version: ProtocolVersion, hasBridgeFlag: Bool)

    private static let receiveMaximum: UInt16 = 1_024
    /// AWS IoT accepts no more.
    private static let filtersPerSubscribe = 8
    /// Refused filters are tried again at this interval, because the remote's rules may change.
    private static let subscribeRetry = Duration.seconds(10)
    /// Above the packet IDs of a batch, and below those of SUBSCRIBE.
    private static let statePacketID: UInt16 = 0xF000

    let remote: RemoteBroker
    private let clientID: String
    private let filters: [BridgedTopics.Mapping]
    /// The filters that the broker has refused, and when to ask for them again.
    private var refused: (filters: [BridgedTopics.Mapping], retryAt: Instant) = ([], .zero)
    private let stateTopic: [UInt8]?
    private(set) var state = BridgeState()
    /// In the order in which they are tried.
    private var dialects: [Dialect] = []
    private let context: ConnectorContext
    /// Nil unless the broker has accepted the bridge.
    private(set) var socket: RemoteSocket?
    private var lastPing = Instant.zero
    private var hasSubscribed = false
    /// The new sessions of `reopen` that `state` does not count yet.
    private var unexplainedSessions = 0
    /// The losses that have not been reported yet.
    private var losses = SourceBatch()
    /// The messages with QoS 0 that one closed connection has left. The broker repeats only others.
    private var leftovers: [RemoteInput.Received] = []

    init(
        _ remote: RemoteBroker, clientID: String, filters: [BridgedTopics.Mapping],
        needsNoLocal: Bool,
        _ context: ConnectorContext
    ) throws(ConnectorFailure) {
        self.remote = remote
        self.clientID = clientID
        self.filters = filters
        self.context = context
        stateTopic =
            context.partition == 0 ? remote.remoteStateTopic?.topic(clientID: clientID) : nil
        state.topic = context.partition == 0 ? remote.stateTopic?.topic(clientID: clientID) : nil
        state.isPersistent = !(remote.cleanSession ?? filters.isEmpty)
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
        let granted = socket.input.connack?.properties.serverKeepAlive ?? 0
        socket.keepAlive = granted > 0 ? .seconds(granted) : remote.keepAlive
        if hasSubscribed, state.isPersistent, socket.input.connack?.sessionPresent == false {
            losses.warning =
                "\(remote.address) has lost the bridge's session, and the messages queued in it"
        }
        state.connections += 1
        if socket.input.connack?.sessionPresent == false { state.newSessions += 1 }
        try subscribe(to: filters, socket)
        announce(over: socket)
        state.isConnected = true
        return socket
    }

    /// Connects again after a close that may be a refusal. A new session counts only once the close
    /// proves to be none, because sending the retained messages again could repeat the refusal.
    func reopen(after pause: Duration) throws(ConnectorFailure) {
        close()
        try deadline.pause(for: pause)
        let counted = state.newSessions
        _ = try open()
        unexplainedSessions += state.newSessions - counted
        state.newSessions = counted
    }

    func explainReopening(wasRefusal: Bool) {
        if !wasRefusal { state.newSessions += unexplainedSessions }
        unexplainedSessions = 0
    }

    private func announce(over socket: RemoteSocket) {
        guard let stateTopic else { return }
        let fields = PublishFields(
            version: socket.input.version, qos: .atLeastOnce, dup: false, retain: true,
            packetID: Self.statePacketID, topicAlias: 0, messageExpiry: nil)
        socket.input.pendingStateID = Self.statePacketID
        socket.write {
            PublishEncoding.encode(
                fields, topic: stateTopic, forwarded: [], subscriptionIDs: [],
                payload: Array("1".utf8), into: &$0)
        }
    }

    /// Reads what has arrived, and pings a broker that has been silent.
    func maintain(waiting: Duration = .zero) throws(ConnectorFailure) {
        let socket = try open()
        if !refused.filters.isEmpty, Deadline.now >= refused.retryAt {
            try subscribe(to: refused.filters, socket)
        }
        let keepAlive = socket.keepAlive ?? remote.keepAlive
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
            let unrepeated = unread.filter { $0.message.qos == .atMostOnce }
            losses.dropped += dropped + (leftovers.isEmpty ? 0 : unrepeated.count)
            if leftovers.isEmpty { leftovers = unrepeated }
        }
        // Without DISCONNECT, the will reports that the bridge is down.
        socket?.close(disconnects: stateTopic == nil)
        socket = nil
        state.isConnected = false
        state.refusal = nil
    }

    /// They precede the messages of the current connection.
    func takeLeftovers() -> [RemoteInput.Received] { exchange(&leftovers, with: []) }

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
                    "\(error) before CONNACK; if that persists, "
                        + "check mqtt.tls, version, bridgeFlag "
                        + "and remoteStateTopic")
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
            version: dialect.version, cleanStart: !state.isPersistent,
            keepAlive: UInt16(clamping: remote.keepAlive.components.seconds),
            clientID: Array(clientID.utf8))
        packet.isBridge = dialect.hasBridgeFlag
        packet.username = remote.user.map { Array($0.utf8) }
        packet.password = try password()
        packet.properties.receiveMaximum = Self.receiveMaximum
        packet.properties.sessionExpiryInterval = state.isPersistent ? .max : 0
        packet.will = stateTopic.map {
            WillMessage(topic: $0, payload: Array("0".utf8), qos: .atLeastOnce, retain: true)
        }
        try socket.wait(deadline) { socket.isConnected }
        socket.write(packet.encode)
        try socket.wait(deadline) { socket.input.connack != nil }
        return socket.input.connack?.reasonCode ?? .unspecifiedError
    }

    private func subscribe(to wanted: [BridgedTopics.Mapping], _ socket: RemoteSocket)
        throws(ConnectorFailure)
    {
        refused = ([], Deadline.now + Self.subscribeRetry)
        state.refusal = nil
        for start in stride(from: 0, to: wanted.count, by: Self.filtersPerSubscribe) {
            let part = wanted[start...].prefix(Self.filtersPerSubscribe)
            let request = SubscribeRequest(
                packetID: .max - UInt16(start),
                entries: part.map {
                    let options = SubscriptionOptions(
                        maximumQoS: $0.qos ?? .atLeastOnce, noLocal: true, retainAsPublished: true,
                        retainHandling: .sendIfNew)
                    return .init(filter: $0.filter, options: options)
                })
            socket.input.suback = nil
            socket.write { request.encode(socket.input.version, into: &$0) }
            do {
                // A resumed session's backlog comes before SUBACK, and may exceed what can be held.
                try socket.wait(deadline) { socket.input.suback != nil || socket.input.isFull }
            } catch {
                close()
                throw error
            }
            for (mapping, code) in zip(part, socket.input.suback?.reasonCodes ?? [])
            where code.isFailure {
                refused.filters.append(mapping)
                state.refusal = refusal(
                    "the subscription to \(String(decoding: mapping.filter, as: UTF8.self))", code)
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
