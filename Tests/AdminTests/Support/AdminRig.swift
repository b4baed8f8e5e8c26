import Admin
import AdminEndpoints
import Base
import EventLoops
import MQTT
import NodeRuntime
import Policy
import TestKit
import Testing

/// A node and its HTTP port in the test process, on ports chosen by the kernel.
final class AdminRig {
    let node: Node
    let server: AdminServer
    let state: AdminState
    let process = FakeProcess()
    let httpPort: UInt16
    let mqttPort: UInt16

    init(
        keys: APIKeyTable = APIKeyTable(), bodyBytesMax: Int = 64 << 10,
        requestLimits: RequestLimits = RequestLimits(), memory: LargeMemory = LargeMemory(),
        change: (inout AdminOptions) -> Void = { _ in },
        node changeNode: (inout NodeOptions) -> Void = { _ in }
    ) throws {
        Self.waitForThreadPool()
        var options = NodeOptions()
        options.loops = LoopOptions(poller: .epoll, workers: 2)
        options.loops.pinsThreads = false
        let loopback = ListenerAddress.ip(PeerAddress(IPAddress(v4: 0x7F00_0001), port: 0))
        options.listeners = [
            NodeOptions.Listener(name: "tcp", socket: ListenerOptions(address: loopback))
        ]
        options.listeners[0].connectTimeout = Patience.span
        changeNode(&options)
        node = try Node(options)
        state = AdminState(
            version: "test", startedAtMilliseconds: 1_700_000_000_000, keys: keys,
            bodyBytesMax: bodyBytesMax, process: process.control, requestLimits: requestLimits,
            memory: memory)
        var admin = AdminOptions(address: .ip(.v4Loopback, port: 0))
        admin.requestTime = Patience.span
        admin.headTime = Patience.span
        admin.silenceTime = Patience.span
        admin.idleTime = Patience.span
        admin.healthTime = Patience.span
        change(&admin)
        server = try AdminServer(
            admin, routes: RouteTable.routes(for: admin), adminGateway: node.adminGateway,
            state: state)
        httpPort = server.address.split(separator: ":").last.flatMap { UInt16($0) } ?? 0
        var port: UInt16 = 0
        if case .ip(let address) = node.listeners[0].address { port = address.port }
        mqttPort = port
    }

    /// All tests of a run are queued on Swift's pool at its start. A handler would wait behind them
    /// for minutes, which is longer than a test waits for a response.
    private static func waitForThreadPool() {
        let reached = Latch()
        Task.detached { reached.open() }
        reached.wait()
    }

    deinit {
        node.handle.stop()
        node.join()
        server.stop()
    }

    /// Sends one request on a new connection.
    func request(
        _ method: String, _ target: String, json: String? = nil, headers: [String] = []
    ) -> HTTPReply? {
        let connection = HTTPConnection(port: httpPort)
        var lines = ["\(method) \(target) HTTP/1.1", "Host: localhost"] + headers
        if let json {
            lines += ["Content-Type: application/json", "Content-Length: \(json.utf8.count)"]
        }
        connection.send(lines.joined(separator: "\r\n") + "\r\n\r\n" + (json ?? ""))
        return connection.reply(hasBody: method != "HEAD")
    }

    /// A connected MQTT 5 client.
    func client(_ clientID: String, isStored: Bool = false) -> MQTTConnection {
        let client = MQTTConnection(port: mqttPort)
        var packet = ConnectPacket(
            version: .v5, cleanStart: !isStored, keepAlive: 0, clientID: Array(clientID.utf8))
        packet.properties.sessionExpiryInterval = isStored ? 300 : 0
        client.send { packet.encode(into: &$0) }
        let connack = client.next()
        #expect(connack?.first == 0x20 && connack?[3] == 0, "CONNACK: \(connack ?? [])")
        return client
    }
}

/// A minimal MQTT client for these tests.
final class MQTTConnection {
    private let connection: HTTPConnection

    init(port: UInt16) { connection = HTTPConnection(port: port) }

    func send(_ write: (inout ByteWriter) -> Void) {
        var writer = ByteWriter()
        write(&writer)
        connection.send(writer.array)
    }

    /// The next packet; nil at the end of the connection.
    func next() -> [UInt8]? {
        guard var packet = connection.read(2) else { return nil }
        var size = Int(packet[1] & 0x7F)
        if packet[1] & 0x80 != 0 {
            guard let more = connection.read(1) else { return nil }
            packet += more
            size += Int(more[0]) << 7
        }
        guard let rest = connection.read(size) else { return nil }
        return packet + rest
    }

    func subscribe(_ filter: String) {
        let options = SubscriptionOptions(
            maximumQoS: .exactlyOnce, noLocal: false, retainAsPublished: false,
            retainHandling: .send)
        let request = SubscribeRequest(
            packetID: 1,
            entries: [SubscribeRequest.Entry(filter: Array(filter.utf8), options: options)])
        send { request.encode(.v5, into: &$0) }
        #expect(next()?.first == 0x90)
    }
}
