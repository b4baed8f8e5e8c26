import Base
import Foundation
import MQTT
import NodeAPI
import NodeServices
import Policy
import TestKit
import Testing

@Suite("The admin gateway of a node", .serialized)
struct AdminGatewayTests {
    private let patience = Double(Patience.seconds)

    /// Sends a request and blocks this thread until the response arrives.
    private func ask(
        _ adminGateway: AdminGateway, _ request: NodeRequest,
        _ target: AdminGateway.Target = .any(0)
    ) -> AdminResponse? {
        let responses = Guarded<[AdminResponse]>([])
        let isThere = DispatchSemaphore(value: 0)
        adminGateway.ask(request, target) { response in
            responses.withLock { $0.append(response) }
            isThere.signal()
        }
        guard isThere.wait(timeout: .now() + patience) == .success else { return nil }
        return responses.withLock { $0.first }
    }

    @Test("a request from another thread gets a response and leaves nothing pending")
    func responses() throws {
        let node = try ServingNode()
        let client = WireClient(port: node.port)
        client.send(ClientPackets.connect(.v5, "watched"))
        #expect(HostileRow.respond(client, .v5) == .connack(0))
        let name = AdminSessionName(tenant: .standard, clientID: Array("watched".utf8))
        guard case .success(let session) = node.call({ $0.session(name, $1) }),
            let owner = session.owner
        else {
            Issue.record("the session is not found")
            return
        }
        let connection = AdminConnectionName(session: name, token: owner.token)
        guard
            case .connection(let shown) = ask(
                node.adminGateway, .connection(connection), .address(owner.address))
        else {
            Issue.record("its connection is not found")
            return
        }
        #expect(shown.peer.hasPrefix("127.0.0.1:"))
        #expect(shown.listener == "tcp")
        #expect(!shown.isWebSocket)
        guard
            case .snapshot(let snapshot) = ask(
                node.adminGateway, .snapshot, .address(owner.address))
        else {
            Issue.record("no metrics")
            return
        }
        #expect(snapshot[.sessionsLive] >= 1)
        #expect(snapshot[.bytesIn] > 0)
        #expect(snapshot[.turns] > 0)
        #expect(ask(node.adminGateway, .disconnect(connection), .address(owner.address)) == .done)
        #expect(HostileRow.respond(client, .v5) == .disconnect(0x98))
        #expect(node.adminGateway.openCount == 0)
    }

    @Test("a request that is too large, misaddressed or above the limit is rejected immediately")
    func limits() throws {
        let node = try ServingNode()
        var message = AdminMessage(topic: [0x61])
        message.payload = [UInt8](repeating: 0, count: NodeRequestLimits.requestBytesMax)
        let publish = NodeRequest.publish(AdminPublish(tenant: .standard, message: message))
        #expect(ask(node.adminGateway, publish) == .refused(.tooLarge))
        let elsewhere = WorkerAddress(node: NodeID(99), worker: WorkerIndex(0))
        #expect(ask(node.adminGateway, .snapshot, .address(elsewhere)) == .refused(.moved))
        let absent = WorkerAddress(node: node.adminGateway.node, worker: WorkerIndex(999))
        #expect(ask(node.adminGateway, .snapshot, .address(absent)) == .refused(.moved))
        // Large requests in quick succession either fill the gateway before the loops take them or
        // are served. The pending requests never exceed the limit, and every request eventually
        // gets a response.
        message.payload = [UInt8](repeating: 0, count: NodeRequestLimits.requestBytesMax / 4)
        let large = NodeRequest.publish(AdminPublish(tenant: .standard, message: message))
        let count = Guarded(0)
        let isDone = DispatchSemaphore(value: 0)
        for _ in 0..<100 {
            node.adminGateway.ask(large, .any(0)) { _ in
                if count.withLock({
                    $0 += 1; return $0 == 100
                }) {
                    isDone.signal()
                }
            }
        }
        #expect(isDone.wait(timeout: .now() + patience) == .success)
        #expect(node.adminGateway.openCount == 0)
    }

    @Test("requests that are sent together get their own responses, also from several workers")
    func inOrder() throws {
        let node = try ServingNode()
        func publish(_ topic: String, bytes: Int = 1) -> NodeRequest {
            var message = AdminMessage(topic: Array(topic.utf8))
            message.payload = [UInt8](repeating: 0, count: bytes)
            return .publish(AdminPublish(tenant: .standard, message: message))
        }
        let requests: [(NodeRequest, UInt64)] = [
            (publish("a", bytes: NodeRequestLimits.requestBytesMax), 0), (publish("a"), 0),
            (publish("#"), 1), (publish("b"), 1), (publish("+"), 0),
        ]
        let responses = Guarded([AdminResponse?](repeating: nil, count: requests.count))
        let isThere = DispatchSemaphore(value: 0)
        _ = node.adminGateway.ask(inOrder: requests) { index, response in
            responses.withLock { $0[index] = response }
            isThere.signal()
        }
        for _ in requests { try #require(isThere.wait(timeout: .now() + patience) == .success) }
        let unmatched = AdminResponse.published(.noMatchingSubscribers)
        let invalid = AdminResponse.refused(.topicInvalid)
        let expected = [.refused(.tooLarge), unmatched, invalid, unmatched, invalid]
        #expect(responses.withLock { $0 } == expected)
        #expect(node.adminGateway.openCount == 0)
    }

    /// Keeps its mail, like a loop that is stuck.
    private final class StuckMailbox: RequestMailbox {
        let worker = WorkerIndex(0)
        let mail = Guarded<[[UInt8]]>([])

        func post(_ envelope: [UInt8]) -> Bool {
            mail.withLock { $0.append(envelope) }
            return true
        }
    }

    @Test("requests that are sent together take one mail, and are freed when they are given up")
    func oneMail() {
        let (gateway, mailbox) = (AdminGateway(), StuckMailbox())
        gateway.connect([mailbox], node: NodeID(1), workers: 1, ConfigurationStore())
        let requests = [(NodeRequest, UInt64)](repeating: (.snapshot, 0), count: 100)
        let tickets = gateway.ask(inOrder: requests) { _, _ in }
        #expect(mailbox.mail.withLock { $0.count } == 1 && gateway.openCount == 100)
        gateway.giveUp(inOrder: tickets)
        #expect(gateway.openCount == 0)
        #expect(tickets.compactMap(gateway.calls.take).isEmpty)
    }

    @Test("a stopped node rejects requests")
    func stopped() throws {
        let node = try ServingNode()
        let adminGateway = node.adminGateway
        node.stop()
        #expect(ask(adminGateway, .snapshot) == .refused(.stopped))
        #expect(node.call { $0.health($1) }.failure == .stopped)
    }
}
