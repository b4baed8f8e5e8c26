import Base
import Broker
import MQTT
import Policy
import Simulation
import Testing

/// Tests an authoriser that is queried for every action.
@Suite("Per-action authorization")
struct DeferredAuthorizationTests {
    private typealias Script = ScriptedAuthoriser

    /// Chooses the response by the first level of the topic or filter: `slow/` is allowed later,
    /// and so on. Everything else is allowed immediately.
    private static let byName: @Sendable (AccessAction) -> ScriptedAuthoriser.Response = { action in
        let name =
            switch action {
            case .connect: ""
            case .publish(let topic, _, _), .receive(let topic, _): topic
            case .subscribe(let filter, _), .unsubscribe(let filter): filter
            }
        switch name.split(separator: "/").first {
        case "slow": return .later(Script.free)
        case "slowly-denied": return .later(Script.no)
        case "denied": return .now(Script.no)
        case "failing": return .later(Script.failed)
        case "silent": return .never
        default: return .now(Script.free)
        }
    }

    @Test(
        "a packet awaiting authorization holds back later packets, and none is lost or duplicated")
    func order() throws {
        let authoriser = Script(Self.byName)
        let access = try RigStage(authoriser, seed: 21, settings: ["MsgPubPerSec": "100"])
        let reader = access.client("reader", to: 1)
        let publisher = access.client("publisher")
        let all = [reader, publisher]
        #expect(access.subscribe(reader, "#") == [.grantedQoS2])
        for number in 0..<10 {
            publisher.publish(number % 3 == 0 ? "slow/a" : "a", "\(number)", qos: .exactlyOnce)
        }
        access.pass(all)
        #expect(reader.received.isEmpty && authoriser.waitingCount == 1)
        access.settle(all) {
            authoriser.respond()
            return publisher.sending.isEmpty && reader.received.count == 10
        }
        for topic in ["slow/a", "a"] {
            let got = reader.received.filter { $0.topic == topic }.compactMap { Int($0.payload) }
            #expect(got == (0..<10).filter { ($0 % 3 == 0) == (topic == "slow/a") })
        }
        #expect(authoriser.asked.count { if case .publish = $0 { true } else { false } } == 10)
        #expect(access.rig.rigWorkers.reduce(0) { $0 + $1.worker.metrics[.publishesIn] } == 10)
        #expect(all.flatMap(\.complaints) == [])
    }

    @Test(
        """
        [refusal P01, P02] a PUBLISH is rejected if the authoriser denies it, fails or never \
        responds
        """,
        arguments: [
            ("slowly-denied/a", ReasonCode.notAuthorized), ("denied/a", .notAuthorized),
            ("failing/a", .implementationSpecificError),
            ("silent/a", .implementationSpecificError),
        ])
    func publishes(topic: String, code: ReasonCode) throws {
        let authoriser = Script(Self.byName)
        let access = try RigStage(authoriser, seed: 22)
        let reader = access.client("reader", to: 1)
        #expect(access.subscribe(reader, "#") == [.grantedQoS2])
        let patient = access.client("patient")
        let all = [reader, patient]
        for (payload, qos) in [("one", QoS.atLeastOnce), ("two", .exactlyOnce)] {
            patient.publish(topic, payload, qos: qos)
            access.settle(all) {
                authoriser.respond()
                return patient.acknowledged[payload] != nil
            }
            #expect(patient.acknowledged[payload] == code)
        }
        #expect(patient.isConnected)
        patient.publish(topic, "three")
        access.settle(all) {
            authoriser.respond()
            return patient.link == nil
        }
        #expect(patient.disconnect?.reasonCode == code)
        let older = access.client("older", version: .v311)
        older.publish(topic, "four", qos: .atLeastOnce)
        access.settle(all + [older]) {
            authoriser.respond()
            return older.link == nil
        }
        #expect(older.sending.count == 1)
        #expect(reader.received.isEmpty)
        #expect(access.drops(.noPubPermission) == 4)
        let kind: EventKind = code == .notAuthorized ? .pubActionDisallow : .accessControlError
        #expect(access.count(kind) == 4)
    }

    @Test(
        """
        [refusal S03, S04] filters are authorized individually, and the responses may come in any \
        order
        """)
    func subscribes() throws {
        let authoriser = Script(Self.byName)
        let access = try RigStage(authoriser, seed: 23)
        let filters = [
            "slow/a", "slowly-denied/#", "failing/+", "a", "$share/g/denied/a", "silent/a",
        ]
        let (client, older) = (access.client("client"), access.client("older", version: .v311))
        let (packetID, olderID) = (client.subscribe(filters), older.subscribe(filters))
        access.settle([client, older]) {
            authoriser.respond(backwards: true)
            return client.responses[packetID] != nil && older.link == nil
        }
        let (denied, failed) = (ReasonCode.notAuthorized, ReasonCode.implementationSpecificError)
        #expect(
            client.responses[packetID]
                == [.grantedQoS2, denied, failed, .grantedQoS2, denied, failed])
        #expect(older.responses[olderID] == nil)
        #expect(access.count(.subActionDisallow) == 4)
        #expect(access.count(.accessControlError) == 4)
        #expect(authoriser.asked.contains(.subscribe(filter: "denied/a", qos: 2)))
    }

    @Test("[refusal U01, U02] an UNSUBSCRIBE is rejected if the authoriser denies it or fails")
    func unsubscribes() throws {
        let authoriser = Script { _ in .now(Script.free) }
        let access = try RigStage(authoriser, seed: 24)
        let client = access.client("client")
        let older = access.client("older", version: .v311)
        let all = [client, older]
        for client in all {
            #expect(access.subscribe(client, "denied", "silent").allSatisfy { !$0.isFailure })
        }
        authoriser.change(Self.byName)
        let packetID = client.unsubscribe(["denied", "silent", "none"])
        access.settle(all) { client.responses[packetID] != nil }
        #expect(
            client.responses[packetID]
                == [.notAuthorized, .implementationSpecificError, .noSubscriptionExisted])
        _ = older.unsubscribe(["denied"])
        access.settle(all) { older.link == nil }
        #expect(access.count(.unsubActionDisallow) == 2)
        // The subscription still exists.
        let publisher = access.client("publisher")
        publisher.publish("silent", "x")
        authoriser.change { _ in .now(Script.free) }
        publisher.publish("silent", "y")
        access.settle([client, publisher]) { !client.received.isEmpty }
    }

    @Test("[refusal C12, C14] the authoriser is also queried for CONNECT")
    func connects() throws {
        for (response, code, older)
            in [
                (.later(Script.free), .success, .success),
                (.later(Script.no), .notAuthorized, .notAuthorized),
                (.now(Script.no), .notAuthorized, .notAuthorized),
                (.later(Script.failed), .serverUnavailable, .serverUnavailable),
                (.never, .serverUnavailable, .serverUnavailable),
            ] as [(Script.Response, ReasonCode, ReasonCode)]
        {
            let authoriser = Script { _ in response }
            let access = try RigStage(authoriser, seed: 25)
            let clients = [
                RigClient(access.rig, "newer"), RigClient(access.rig, "older", version: .v311),
            ]
            for client in clients { access.connect(client) }
            access.settle(clients) {
                authoriser.respond()
                return clients.allSatisfy { $0.connack != nil }
            }
            #expect(clients.map(\.connack?.reasonCode) == [code, older])
        }
    }

    @Test(
        """
        [setting ByPassPermCheckError] an authoriser error allows the action if the tenant enables \
        the bypass
        """)
    func consent() throws {
        let authoriser = Script(Self.byName)
        let access = try RigStage(
            authoriser, seed: 26, settings: ["ByPassPermCheckError": "true"])
        let reader = access.client("reader", to: 1)
        let publisher = access.client("publisher")
        #expect(access.subscribe(reader, "silent/#", "denied/a") == [.grantedQoS2, .notAuthorized])
        publisher.publish("silent/a", "x", qos: .atLeastOnce)
        publisher.publish("denied/a", "y", qos: .atLeastOnce)
        access.settle([reader, publisher]) { publisher.sending.isEmpty }
        #expect(publisher.acknowledged == ["x": .success, "y": .notAuthorized])
        access.settle([reader]) { reader.received.map(\.payload) == ["x"] }
        #expect(access.count(.accessControlError) == 2)
    }

    @Test(
        """
        a connection that closes during authorization leaves no state, and the late response is \
        ignored
        """)
    func gone() throws {
        let authoriser = Script(Self.byName)
        let access = try RigStage(authoriser, seed: 27)
        let client = access.client("client")
        client.publish("slow/a", "x", qos: .atLeastOnce)
        access.settle([client]) { authoriser.waitingCount == 1 }
        client.cut()
        access.pass([client])
        let again = access.client("client", cleanStart: false)
        authoriser.respond()
        access.pass([again])
        #expect(again.isConnected && again.received.isEmpty)
        #expect(access.drops(.noPubPermission) == 0)
    }

    @Test("the verdict for a dropped packet is not applied to the next packet")
    func dropped() throws {
        let authoriser = Script(Self.byName)
        let access = try RigStage(authoriser, seed: 30)
        let publisher = access.client("publisher")
        publisher.publish("slow/a", "x")
        publisher.publish("denied/a", "y", qos: .atLeastOnce)
        access.settle([publisher]) { authoriser.waitingCount == 1 }
        // Make the loop lag, so that it drops QoS 0.
        access.rig.rigWorkers[0].worker.recordTurnDuration(.max)
        authoriser.respond()
        access.settle([publisher]) { publisher.sending.isEmpty }
        #expect(access.drops(.loopLate) == 1)
        #expect(publisher.acknowledged == ["y": .notAuthorized])
    }

    @Test(
        """
        after a rule change connected clients are re-authorized, and an error alone disconnects \
        none
        """)
    func changed() throws {
        let authoriser = Script { _ in .now(Script.free) }
        let access = try RigStage(authoriser, seed: 28)
        let client = access.client("client")
        authoriser.change { _ in .later(Script.failed) }
        access.settle([client]) {
            authoriser.respond()
            return authoriser.asked.count == 2
        }
        access.pass([client])
        #expect(client.isConnected)
        authoriser.change { _ in .later(Script.no) }
        access.settle([client]) {
            authoriser.respond()
            return client.link == nil
        }
        #expect(client.disconnect?.reasonCode == .notAuthorized)
    }

    @Test("deliveries for a filter that needs a delivery check are authorized without waiting")
    func deliveries() throws {
        let partly = AccessVerdict.allowed(needsDeliveryCheck: true)
        let authoriser = Script { action in
            switch action {
            case .subscribe: .now(partly)
            case .receive(let topic, _):
                topic == "silent" ? .never : .now(topic == "a" ? Script.free : Script.no)
            case .connect, .publish, .unsubscribe: .now(Script.free)
            }
        }
        let access = try RigStage(authoriser, seed: 29)
        let reader = access.client("reader", to: 1)
        let publisher = access.client("publisher")
        #expect(access.subscribe(reader, "#") == [.grantedQoS2])
        for topic in ["b", "silent", "a"] { publisher.publish(topic, topic, qos: .atLeastOnce) }
        access.settle([reader, publisher]) { publisher.sending.isEmpty && !reader.received.isEmpty }
        #expect(reader.received.map(\.payload) == ["a"])
        #expect(access.drops(.noSubPermission) == 2)
        // The check outlasts a change of the authorizer's epoch.
        authoriser.change { action in
            if case .receive("b", _) = action { .now(Script.no) } else { .now(Script.free) }
        }
        access.pass([reader, publisher])
        for topic in ["b", "c"] { publisher.publish(topic, topic, qos: .atLeastOnce) }
        access.settle([reader, publisher]) { reader.received.count >= 2 }
        #expect(reader.received.map(\.payload) == ["a", "c"])
    }
}
