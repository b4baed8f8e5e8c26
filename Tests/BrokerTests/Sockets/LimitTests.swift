import Base
import Broker
import MQTT
import Policy
import TestKit
import Testing

/// Tests the limits of listeners and of the whole node, over real sockets.
@Suite("Node limits", .serialized)
struct LimitTests {
    /// Creates a node whose memory usage is set by the test.
    private func nodeWithFakeMemory(_ sinks: [any EventSink] = []) throws -> ServingNode {
        try ServingNode {
            $0.measureMemory = { nil }
            $0.sinks = sinks
        }
    }

    private func use(_ bytes: Int, of node: ServingNode) {
        var limits = NodeLimits()
        limits.memory = 1_000
        _ = node.handle.load.measured(bytes, limits)
    }

    @Test("kernel memory for connections counts towards the node's memory usage")
    func kernelMemory() throws {
        let node = try ServingNode { $0.measureMemory = { 1_000 } }
        let (client, _) = node.open()
        // One of the two connections is the bystander's.
        let expected = 1_000 + 2 * NodeLoad.kernelBytesPerConnection
        #expect(Patience.waits { node.handle.load.memory == expected })
        client.close()
    }

    // MARK: Listeners

    @Test(
        """
        [refusal W02] a listener rejects connections above its limit and accepts again once one \
        closes
        """)
    func listenerConnections() throws {
        let node = try ServingNode { $0.listeners[0].limits.connections = 2 }
        let second = node.open()
        #expect(second.connack == .connack(0))
        let third = WireClient(port: node.port)
        #expect(third.readAll() == [])
        // The other listener has its own count.
        #expect(WireClient(port: node.webSocketPort).isOpen)
        second.client.close()
        waitForFreeSlots(node)
        #expect(node.open().connack == .connack(0))
    }

    @Test("[refusal W02] the connection limit per address applies across all loops")
    func addressConnections() throws {
        let node = try ServingNode { $0.listeners[0].limits.connectionsPerAddress = 4 }
        let few = (0..<3).map { node.open(.v311, "few-\($0)") }
        #expect(few.map(\.connack) == [.connack(0), .connack(0), .connack(0)])
        for _ in 0..<5 { #expect(WireClient(port: node.port).readAll() == []) }
        node.checkThatOthersAreServed()
        for one in few { one.client.close() }
        waitForFreeSlots(node)
        #expect(node.open().connack == .connack(0))
    }

    @Test("[refusal C19] an address that connects too often is rejected")
    func addressRate() throws {
        let isChecked = try Patience.waits {
            let start = ContinuousClock.now
            // The bystander uses one of the two.
            let node = try ServingNode { $0.listeners[0].limits.connectRatePerAddress = 2 }
            let first = node.open()
            let newer = node.open(.v5, "newer")
            let older = node.open(.v311, "older")
            // After half a second the address may connect again, so a slow attempt is repeated.
            guard ContinuousClock.now - start < .milliseconds(500) else { return false }
            #expect(first.connack == .connack(0))
            #expect(newer.connack == .connack(0x9F))
            newer.client.expectServerResponses(.closed)
            #expect(older.connack == .connack(0x03))
            older.client.expectServerResponses(.closed, version: .v311)
            first.client.close()
            node.checkThatOthersAreServed()
            node.checkThatDescriptorsReturn()
            return true
        }
        #expect(isChecked)
    }

    @Test("connections above the connect rate of a listener or node wait and are all accepted")
    func connectRate() throws {
        let byListener = try ServingNode { $0.listeners[0].limits.connectRate = 40 }
        let byNode = try ServingNode {
            var limits = NodeLimits()
            limits.connectRate = 40
            $0.limits = NodeLimitStore(limits)
        }
        for node in [byListener, byNode] {
            let clients = (0..<50).map { _ in WireClient(port: node.port) }
            for (number, client) in clients.enumerated() {
                client.send(ClientPackets.connect(.v5, "waiting-\(number)"))
            }
            for client in clients { client.expectServerResponses(.connack(0)) }
            node.checkThatOthersAreServed()
        }
    }

    // MARK: The node

    @Test(
        """
        [refusal C21] clients above the node's connection limit are rejected, and the limit can \
        change at run time
        """)
    func nodeConnections() throws {
        var limits = NodeLimits()
        limits.connections = 2
        let node = try ServingNode { $0.limits = NodeLimitStore(limits) }
        // A connection that has not sent CONNECT does not count towards the client limit.
        let silent = (0..<5).map { _ in WireClient(port: node.port) }
        let second = node.open()
        #expect(second.connack == .connack(0))
        let third = node.open(.v5, "third")
        #expect(third.connack == .connack(0x89))
        third.client.expectServerResponses(.closed)
        #expect(node.open(.v311, "third").connack == .connack(0x03))
        limits.connections = 3
        node.handle.limits.replace(with: limits)
        node.checkThatOthersAreServed()
        node.handle.wake()
        #expect(opens(node, "third"))
        for client in silent { client.close() }
        second.client.close()
        waitForFreeSlots(node)
        #expect(node.handle.load.clients == 1)
    }

    @Test(
        """
        [refusal W01] a connection that would use one of the node's reserved descriptors is closed
        """)
    func descriptors() throws {
        var limits = NodeLimits()
        limits.descriptors = 2
        let node = try ServingNode { $0.limits = NodeLimitStore(limits) }
        let second = node.open()
        #expect(second.connack == .connack(0))
        #expect(WireClient(port: node.port).readAll() == [])
        node.checkThatOthersAreServed()
        second.client.close()
        waitForFreeSlots(node)
        #expect(node.open().connack == .connack(0))
    }

    /// A loop closes a descriptor before it lowers the counts, so its turn must also end.
    private func waitForFreeSlots(_ node: ServingNode) {
        node.checkThatDescriptorsReturn()
        node.turn()
    }

    /// Retries until a CONNECT is accepted, because both loops must have seen the change.
    private func opens(_ node: ServingNode, _ clientID: String) -> Bool {
        Patience.waits { node.open(.v5, clientID).connack == .connack(0) }
    }

    @Test("[refusal C21] high memory usage rejects new clients and slows publishers")
    func memoryHigh() throws {
        let node = try nodeWithFakeMemory()
        let (before, _) = node.open(.v5, "before")
        use(850, of: node)
        #expect(node.open(.v5, "newer").connack == .connack(0x89))
        #expect(node.open(.v311, "older").connack == .connack(0x03))
        node.checkThatOthersAreServed()
        // The publishes are slowed but not rejected, and the packets after them are not lost.
        before.send(
            ClientPackets.publish("a", qos: .atLeastOnce, packetID: 1)
                + ClientPackets.publish("a", qos: .atLeastOnce, packetID: 2) + [0xC0, 0])
        before.expectServerResponses(.puback(0x10), .puback(0x10), .pingresp)
        use(770, of: node)
        #expect(
            node.open(.v5, "newer").connack == .connack(0x89),
            "the pressure ends only at a lower usage")
        use(700, of: node)
        #expect(node.open(.v5, "newer").connack == .connack(0))
    }

    @Test("[refusal P16] exhausted memory rejects publishes and reports the drop reason")
    func memoryOver() throws {
        let notes = EventRecorder()
        let node = try nodeWithFakeMemory([notes])
        let (newer, _) = node.open(.v5, "newer")
        let (older, _) = node.open(.v311, "older")
        use(1_000, of: node)
        node.turn()
        newer.send(ClientPackets.publish("a", qos: .atLeastOnce, packetID: 1))
        newer.expectServerResponses(.puback(0x83))
        newer.send(ClientPackets.publish("a", qos: .exactlyOnce, packetID: 2))
        newer.expectServerResponses(.pubrec(0x83))
        newer.send(ClientPackets.publish("a") + [0xC0, 0])
        newer.expectServerResponses(.pingresp)
        older.send(ClientPackets.publish("a", qos: .atLeastOnce, version: .v311, packetID: 1))
        older.expectServerResponses(.closed, version: .v311)
        use(0, of: node)
        newer.send(ClientPackets.publish("a", qos: .atLeastOnce, packetID: 3))
        newer.expectServerResponses(.puback(0x10))
        node.checkThatOthersAreServed()
        #expect(
            notes.drops(for: .memoryPressure) == [
                .qos0DistError, .qos1DistError, .qos1DistError, .qos2DistError,
            ])
    }

    @Test("[refusal C21, P21] a lagging loop temporarily rejects new clients and drops QoS 0")
    func loopLag() throws {
        let notes = EventRecorder()
        let node = try ServingNode { $0.sinks = [notes] }
        let (client, _) = node.open(.v5, "before")
        var limits = NodeLimits()
        limits.loopLag = .nanoseconds(1)
        node.handle.limits.replace(with: limits)
        node.turn()
        #expect(node.open(.v5, "newer").connack == .connack(0x89))
        #expect(node.open(.v31, "older").connack == .connack(0x03))
        client.send(ClientPackets.subscribe("a"))
        client.expectServerResponses(.suback([0]))
        client.send(ClientPackets.publish("a", [1]) + [0xC0, 0])
        #expect(client.next() == [0xD0, 0], "QoS 0 must be dropped")
        client.send(ClientPackets.publish("a", [2], qos: .atLeastOnce))
        client.expectServerResponses(.puback(0))
        node.checkThatOthersAreServed()
        #expect(notes.drops(for: .loopLate) == [.qos0DistError])
    }

    @Test("[refusal C07] the CONNECT size limit follows the current configuration")
    func bytesBeforeConnect() throws {
        let node = try ServingNode()
        let password = [UInt8](repeating: 1, count: 2_000)
        #expect(node.open { $0.password = password }.connack == .connack(0))
        var limits = NodeLimits()
        limits.bytesBeforeConnect = 1_024
        node.handle.limits.replace(with: limits)
        node.turn()
        #expect(node.open { $0.password = password }.connack == .connack(0x95))
        #expect(node.open { $0.password = [1] }.connack == .connack(0))
    }
}
