import Base
import EventLoops
import MQTT
import Sinks

/// One connection of a `RetainedReader`, with MQTT 5 or else 3.1.1. Confined to its thread.
final class RemoteSubscriber {
    /// Many ping intervals, so that a busy reader is not disconnected.
    private static let keepAliveSeconds: UInt16 = 60
    /// A subscriber may have nothing else to send that keeps its connection alive.
    private static let pingInterval = Duration.seconds(5)
    /// Short, because deadlines are checked only between turns.
    private static let turnWait = Duration.milliseconds(20)

    private let login: RemoteLogin
    private let deadline: Deadline
    private let socket: RemoteSocket
    private var packetID: UInt16 = 0
    /// The retained messages that the caller has not taken yet.
    private var received: [SinkMessage] = []

    init(_ login: RemoteLogin) throws(ConnectorFailure) {
        let deadline = Deadline(login.timeout, for: login.address.description, Cancellation())
        socket = try deadline.connect(to: login.address.host) { address throws(ConnectorFailure) in
            for version in [ProtocolVersion.v5, .v311] {
                if let socket = try Self.connect(login, address, version, deadline.renewed) {
                    return socket
                }
            }
            let need = login.tls == nil ? "TLS" : "a client certificate (--from-cert-file)"
            throw ConnectorFailure(
                .temporary,
                "\(login.address) accepts neither MQTT 5 nor 3.1.1; does it need \(need)?")
        }
        self.login = login
        self.deadline = deadline
    }

    deinit { socket.close() }

    /// Returns nil if the broker refuses the version, or closes the connection.
    private static func connect(
        _ login: RemoteLogin, _ address: IPAddress, _ version: ProtocolVersion, _ deadline: Deadline
    ) throws(ConnectorFailure) -> RemoteSocket? {
        var options = ConnectOptions()
        options.timeout = login.timeout
        options.tls = login.tls
        options.serverName = login.address.host
        // The default Receive Maximum is the largest, but mosquitto applies only an explicit one.
        var packet = ConnectPacket(
            version: version, cleanStart: true, keepAlive: keepAliveSeconds,
            clientID: Array(login.clientID.utf8))
        packet.properties.receiveMaximum = .max - 1
        packet.username = login.user.map { Array($0.utf8) }
        packet.password = login.password.map { Array($0.utf8) }
        let socket = try RemoteSocket(to: login.address, at: address, options, version: version)
        do throws(ConnectorFailure) {
            try socket.wait(deadline) { socket.isConnected }
            socket.write(packet.encode)
            try socket.wait(deadline) { socket.input.connack != nil }
        } catch {
            socket.close()
            if socket.wasClosedByPeer { return nil }
            throw error
        }
        let code = socket.input.connack?.reasonCode ?? .unspecifiedError
        if code == .success { return socket }
        socket.close()
        if code == .unsupportedProtocolVersion { return nil }
        throw ConnectorFailure(
            .configuration, "\(login.address) refused the login: \(code.explanation)")
    }

    /// Without Retain As Published, only stored messages arrive with the retain flag.
    func subscribe(_ filter: [UInt8], _ qos: QoS) throws(ConnectorFailure) {
        let options = SubscriptionOptions(
            maximumQoS: min(qos, socket.input.connack?.properties.maximumQoS ?? qos),
            noLocal: false, retainAsPublished: false, retainHandling: .send)
        packetID += 1
        let request = SubscribeRequest(
            packetID: packetID, entries: [.init(filter: filter, options: options)])
        socket.input.suback = nil
        socket.write { request.encode(socket.input.version, into: &$0) }
        try wait { socket.input.suback != nil }
        if let code = socket.input.suback?.reasonCodes.first, code.isFailure {
            throw ConnectorFailure(
                .configuration,
                "\(login.address) refused the subscription to "
                    + "'\(String(decoding: filter, as: UTF8.self))': \(code.explanation)")
        }
    }

    /// The next retained messages. Returns nil if the broker sends none for this long, although it
    /// responds to a ping.
    func retained(within quiet: Duration) throws(ConnectorFailure) -> [SinkMessage]? {
        let end = Deadline.now + quiet
        while received.isEmpty, Deadline.now < end { try turn() }
        if received.isEmpty {
            socket.startPing()
            try wait { socket.input.pingsPending == 0 || !received.isEmpty }
        }
        defer { received = [] }
        return received.isEmpty ? nil : received
    }

    private func wait(until isDone: () -> Bool) throws(ConnectorFailure) {
        let deadline = deadline.renewed
        while !isDone() {
            _ = try deadline.slice()
            try turn()
        }
    }

    private func turn() throws(ConnectorFailure) {
        if let failure = socket.failure { throw failure }
        if Deadline.now - socket.lastOutput > Self.pingInterval { socket.startPing() }
        socket.turn(waiting: Self.turnWait)
        var responses = socket.input.takeReleases().map { (PacketType.pubcomp, $0) }
        for (id, message, fault) in socket.input.takeMessages().messages {
            if id != 0 { responses.append((message.qos == .exactlyOnce ? .pubrec : .puback, id)) }
            guard message.retain else { continue }
            if let fault {
                let topic = String(decoding: message.topic, as: UTF8.self)
                throw ConnectorFailure(.message, "topic '\(topic)': \(fault); delete that message")
            }
            received.append(message)
        }
        _ = socket.input.takeUnacknowledged()
        socket.write { writer in
            for (type, id) in responses {
                AckEncoding.write(
                    type, socket.input.version, packetID: id, reasonCode: .success, into: &writer)
            }
        }
    }
}
