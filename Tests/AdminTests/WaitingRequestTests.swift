import Admin
import Base
import NodeAPI
import Policy
import Queues
import SinkRuntime
import TestKit
import Testing

@Suite("Requests that wait for a reply", .serialized, .ownThreads)
struct WaitingRequestTests {
    /// Other tests can keep the server's tasks waiting for minutes.
    private static var patientLimits: RequestLimits {
        var limits = RequestLimits()
        limits.timeoutSecondsMax = 3_600
        return limits
    }

    private func rig(_ change: (inout RequestLimits) -> Void = { _ in }) throws -> AdminRig {
        var limits = Self.patientLimits
        change(&limits)
        return try AdminRig(requestLimits: limits) {
            $0.reservedConnections = 4
        } node: {
            $0.versions = .supported
        }
    }

    /// Returns when the device has the command.
    private func ask(_ rig: AdminRig, _ device: MQTTConnection, payload: String = "")
        -> HTTPConnection
    {
        let json =
            #"{"topic": "ask", "qos": 0, "payload": "\#(payload)", "responseTopic": "back", "#
            + #""timeoutSeconds": \#(Int(Self.patientLimits.timeoutSecondsMax))}"#
        let connection = HTTPConnection(port: rig.httpPort)
        connection.send(
            "POST /api/v1/request HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n"
                + "Content-Length: \(json.utf8.count)\r\n\r\n" + json)
        #expect(device.next()?.first == 0x30)
        return connection
    }

    private func status(_ rig: AdminRig, tenant: String) -> Int? {
        rig.request("POST", "/api/v1/request", json: #"{"tenant": "\#(tenant)", "topic": "none"}"#)?
            .status
    }

    private func reply(on topic: String, _ rig: AdminRig) {
        let json = #"{"topic": "\#(topic)", "qos": 1, "payload": "pong"}"#
        #expect(rig.request("POST", "/api/v1/publish", json: json)?.status == 200)
    }

    @Test("a tenant gets three quarters of the entries or descriptors", arguments: [false, true])
    func entries(lacksDescriptors: Bool) throws {
        let lent = Guarded(0)
        let rig = try rig { limits in
            limits.entriesMin = 1
            limits.reportDescriptors = { count in lent.withLock { $0 = count } }
            if lacksDescriptors { limits.descriptorRoom = { 16 } } else { limits.entriesMax = 16 }
        }
        let device = rig.client("device")
        device.subscribe("ask")
        let silent = (0..<8).map { _ in HTTPConnection(port: rig.httpPort) }
        defer { withExtendedLifetime(silent) {} }
        var waiting = (0..<12).map { _ in ask(rig, device) }
        #expect(status(rig, tenant: "default") == 503)
        #expect(status(rig, tenant: "other") == 504)
        #expect(Patience.waits { lent.withLock { $0 } == 12 })
        reply(on: "back", rig)
        #expect(waiting.allSatisfy { $0.reply()?.text.contains("pong") == true })
        waiting.removeAll()
        #expect(Patience.waits { lent.withLock { $0 } == 0 })
    }

    @Test("large commands fill only their tenant's share of the memory, until they are answered")
    func requestBytes() throws {
        let rig = try AdminRig(bodyBytesMax: 4_096, requestLimits: Self.littleMemory) { _ in
        } node: {
            $0.versions = .supported
        }
        let device = rig.client("device")
        device.subscribe("ask")
        let waiting = (0..<3).map { _ in
            ask(rig, device, payload: String(repeating: "x", count: 4_000))
        }
        #expect(status(rig, tenant: "default") == 503)
        #expect(status(rig, tenant: "other") == 504)
        // Only one reply has room at a time.
        reply(on: "back", rig)
        #expect(waiting.allSatisfy { $0.reply()?.status == 200 })
        #expect(Patience.waits { status(rig, tenant: "default") == 504 })
    }

    private static var littleMemory: RequestLimits {
        var limits = Self.patientLimits
        limits.requestBytesMax = 32 << 10
        limits.replyBytesMax = 1
        return limits
    }

    @Test("callers that hang up leave the table")
    func hangUp() throws {
        let rig = try rig { $0.halfClosedMax = 0 }
        let device = rig.client("device")
        device.subscribe("ask")
        var waiting = (0..<10).map { _ in ask(rig, device) }
        #expect(rig.state.openCount == waiting.count)
        waiting.removeAll()
        #expect(Patience.waits { rig.state.openCount == 0 })
    }

    @Test("a subscription replaces its lost queue, and its requests still get their replies")
    func lostQueue() throws {
        let rig = try rig()
        let router = ReplyRouter()
        defer { router.stop() }
        let events = Guarded<[String]>([])
        let topic = router.generateTopic().topic
        let waiter = ReplyRouter.Waiter(
            topic: topic, correlation: [], confirm: { events.withLock { $0.append("confirmed") } },
            offer: { _ in
                events.withLock { $0.append("reply") }
                return true
            }, fail: { error in events.withLock { $0.append("\(error)") } })
        let added = router.add(waiter, isGenerated: true, in: .standard, on: rig.node.adminGateway)
        let registration = try #require(added)
        #expect(Patience.waits { events.withLock { $0 } == ["confirmed"] })
        let name = try #require(registration.queue)
        let queue = ManagedQueue(name, try NodeChannel(rig.node.adminGateway))
        #expect(queue.channel.ask(queue.removal, within: Patience.span).bytes != nil)
        let isAnswered = Patience.waits {
            reply(on: String(decoding: topic, as: UTF8.self), rig)
            return events.withLock { $0 } == ["confirmed", "reply"]
        }
        #expect(isAnswered)
    }
}
