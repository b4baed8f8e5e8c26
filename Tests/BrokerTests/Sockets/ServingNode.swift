import Base
import EventLoops
import Glibc
import MQTT
import NodeAPI
import NodeRuntime
import NodeServices
import Policy
import TestKit
import Testing
import WebSocket

/// A node in the test process, on ports chosen by the kernel. It has a bystander client that must
/// be served whatever other clients do.
final class ServingNode {
    private let node: Node
    /// The port of each listener, in listener order.
    let ports: [UInt16]
    var port: UInt16 { ports[0] }
    var webSocketPort: UInt16 { ports[1] }
    /// Existing client sockets of other tests to which the kernel had assigned one of these ports.
    private let foreignSockets: Set<Int32>
    private let bystander: WireClient

    init(
        _ settings: [String: String] = [:], change: (inout NodeOptions) throws -> Void = { _ in }
    ) throws {
        var options = NodeOptions()
        options.loops = LoopOptions(poller: .epoll, workers: 2)
        options.loops.pinsThreads = false
        let loopback = PeerAddress(IPAddress(v4: 0x7F00_0001), port: 0)
        options.listeners = [
            NodeOptions.Listener(name: "tcp", socket: ListenerOptions(address: .ip(loopback))),
            NodeOptions.Listener(
                name: "ws", socket: ListenerOptions(address: .ip(loopback)),
                upgrade: UpgradeOptions(origins: ["https://example.org"])),
        ]
        for index in options.listeners.indices {
            options.listeners[index].connectTimeout = Patience.span
        }
        var overrides = TenantOverrides()
        for (name, value) in settings { try overrides.set(name, to: value) }
        let wanted = overrides
        try options.tenants.update { table throws(SettingError) in
            try table.store(wanted, for: .standard)
        }
        try change(&options)
        node = try Node(options)
        ports = node.listeners.map { listener -> UInt16 in
            switch listener.address {
            case .ip(let address): address.port
            case .unix: 0
            }
        }
        foreignSockets = Set(Self.connections(at: ports))
        bystander = WireClient(port: ports[0])
        // The bystander has its own tenant, so a test's settings do not affect it.
        bystander.send(
            ClientPackets.connect(.v5, "bystander-\(ports[0])") {
                $0.username = Array("other/bystander".utf8)
            })
        let connack = bystander.next()
        #expect(connack?.first == 0x20 && connack?[3] == 0, "the bystander: \(connack ?? [])")
        bystander.send(ClientPackets.subscribe("bystander/#", qos: .atLeastOnce))
        #expect(bystander.next()?.first == 0x90)
    }

    deinit {
        node.handle.stop()
        node.join()
    }

    func drain() { node.handle.drain() }

    var handle: NodeHandle { node.handle }

    /// Waits until every loop has checked limits, memory pressure and rules, which it does at the
    /// end of a turn.
    func turn() {
        let turns = handle.probeLoops()
        while zip(handle.probeLoops(), turns).contains(where: { $0 < $1 + 2 }) { handle.wake() }
    }

    /// Connects a client and returns it with the response to its CONNECT.
    func open(
        _ version: ProtocolVersion = .v5, _ clientID: String = "client",
        change: (inout ConnectPacket) -> Void = { _ in }
    ) -> (client: WireClient, connack: HostileRow.Response?) {
        let client = WireClient(port: port)
        client.send(ClientPackets.connect(version, clientID, change: change))
        return (client, HostileRow.respond(client, version))
    }

    var adminGateway: AdminGateway { node.adminGateway }

    /// Stops the node without waiting for `deinit`.
    func stop() {
        node.handle.stop()
        node.join()
    }

    /// Checks that the bystander can publish to itself and receives both the PUBACK and the
    /// message.
    func checkThatOthersAreServed(at location: SourceLocation = #_sourceLocation) {
        bystander.send {
            PublishEncoding.encode(
                PublishFields(
                    version: .v5, qos: .atLeastOnce, dup: false, retain: false, packetID: 9,
                    topicAlias: 0, messageExpiry: nil),
                topic: Array("bystander/x".utf8), forwarded: [], subscriptionIDs: [],
                payload: [1], into: &$0)
        }
        let responses = [bystander.next(), bystander.next()]
        let types = Set(responses.compactMap { $0.map { $0[0] >> 4 } })
        #expect(types == [3, 4], "the bystander got \(responses)", sourceLocation: location)
        if let delivery = responses.compactMap({ $0 }).first(where: { $0[0] >> 4 == 3 }) {
            // The packet identifier follows the topic.
            let at = 2 + 2 + "bystander/x".utf8.count
            bystander.send([0x40, 2, delivery[at], delivery[at + 1]])
        }
    }

    /// Accepted sockets of this node that are open in this process.
    private var connectionCount: Int {
        Self.connections(at: ports).count { !foreignSockets.contains($0) }
    }

    private static func connections(at ports: [UInt16]) -> [Int32] {
        (0..<4_096).filter { isConnected($0, at: ports) }
    }

    private static func isConnected(_ descriptor: Int32, at ports: [UInt16]) -> Bool {
        var address = sockaddr_in()
        var size = socklen_t(MemoryLayout<sockaddr_in>.size)
        let named = withUnsafeMutablePointer(to: &address) {
            $0.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                getsockname(descriptor, $0, &size)
            }
        }
        guard named == 0, address.sin_family == sa_family_t(AF_INET) else { return false }
        let local = UInt16(bigEndian: address.sin_port)
        guard ports.contains(local) else { return false }
        size = socklen_t(MemoryLayout<sockaddr_in>.size)
        var peer = sockaddr_in()
        return withUnsafeMutablePointer(to: &peer) {
            $0.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                getpeername(descriptor, $0, &size)
            }
        } == 0
    }

    /// Checks that the descriptors of all connections except the bystander's are closed.
    func checkThatDescriptorsReturn(at location: SourceLocation = #_sourceLocation) {
        let areGone = Patience.waits { connectionCount <= 1 }
        #expect(areGone, "connections are still open", sourceLocation: location)
    }
}

/// Builders for the packets that well-behaved clients send.
enum ClientPackets {
    static func bytes(_ write: (inout ByteWriter) -> Void) -> [UInt8] {
        var writer = ByteWriter()
        write(&writer)
        return writer.array
    }

    static func connect(
        _ version: ProtocolVersion, _ clientID: String,
        change: (inout ConnectPacket) -> Void = { _ in }
    ) -> [UInt8] {
        var packet = ConnectPacket(
            version: version, cleanStart: true, keepAlive: 0, clientID: Array(clientID.utf8))
        change(&packet)
        return bytes { packet.encode(into: &$0) }
    }

    static func subscribe(
        _ filter: String, qos: QoS = .atMostOnce, version: ProtocolVersion = .v5,
        packetID: UInt16 = 1
    ) -> [UInt8] {
        let options = SubscriptionOptions(
            maximumQoS: qos, noLocal: false, retainAsPublished: false, retainHandling: .send)
        let request = SubscribeRequest(
            packetID: packetID,
            entries: [SubscribeRequest.Entry(filter: Array(filter.utf8), options: options)])
        return bytes { request.encode(version, into: &$0) }
    }

    static func publish(
        _ topic: String, _ payload: [UInt8] = [], qos: QoS = .atMostOnce, retain: Bool = false,
        version: ProtocolVersion = .v5, packetID: UInt16 = 2, alias: UInt16 = 0,
        forwarded: [UInt8] = []
    ) -> [UInt8] {
        bytes {
            PublishEncoding.encode(
                PublishFields(
                    version: version, qos: qos, dup: false, retain: retain,
                    packetID: qos == .atMostOnce ? 0 : packetID, topicAlias: alias,
                    messageExpiry: nil),
                topic: Array(topic.utf8), forwarded: forwarded, subscriptionIDs: [],
                payload: payload, into: &$0)
        }
    }

    /// Builds a packet from its first byte and its body.
    static func packet(_ first: UInt8, _ body: [UInt8]) -> [UInt8] {
        bytes {
            $0.append(first)
            $0.append(measured(body))
        }
    }

    /// Prefixes `body` with its length as a variable byte integer.
    static func measured(_ body: [UInt8]) -> [UInt8] {
        var length = body.count
        var head: [UInt8] = []
        repeat {
            head.append(UInt8(length & 127) | (length > 127 ? 128 : 0))
            length >>= 7
        } while length > 0
        return head + body
    }

    /// Encodes a string with its length prefix.
    static func text(_ text: String) -> [UInt8] { text16(Array(text.utf8)) }

    static func text16(_ bytes: [UInt8]) -> [UInt8] {
        [UInt8(bytes.count >> 8), UInt8(bytes.count & 255)] + bytes
    }
}

extension ServingNode {
    /// Calls a worker, and blocks this thread until it has the result.
    func call<Value: Sendable>(_ body: @escaping NodeCall<Value>) -> Result<Value, AdminFailure> {
        let result = Guarded<Result<Value, AdminFailure>>(.failure(.unknown))
        let isThere = Latch()
        adminGateway.call(body) { told in
            result.withLock { $0 = told }
            isThere.open()
        }
        isThere.wait()
        return result.withLock { $0 }
    }
}
