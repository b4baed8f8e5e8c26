import Base
import Dist
import Inbox
import KV
import MQTT
import NodeAPI
import Policy
import Simulation
import TestKit
import Testing

@Suite("Admin requests on workers")
struct NodeRequestTests {
    private func name(_ clientID: String) -> AdminSessionName {
        AdminSessionName(tenant: .standard, clientID: Array(clientID.utf8))
    }

    private func publish(
        _ topic: String, _ payload: String, qos: QoS = .atLeastOnce,
        change: (inout AdminMessage) -> Void = { _ in }
    ) -> NodeRequest {
        var message = AdminMessage(topic: Array(topic.utf8))
        message.qos = qos
        message.payload = Array(payload.utf8)
        change(&message)
        return .publish(AdminPublish(tenant: .standard, message: message))
    }

    /// Creates a rig with three connected clients, each on its own worker: two with clean sessions
    /// and one with a persistent session.
    private func serving(
        _ seed: UInt64, _ options: RigOptions = RigOptions()
    ) -> (rig: Rig, admin: RigAdminClient, clients: [RigClient]) {
        let rig = Rig(seed: seed, options)
        let clients = ["one", "two", "stored"].map { RigClient(rig, $0) }
        clients[0].connect(to: 0)
        clients[1].connect(to: 1)
        clients[2].connect(to: 2, cleanStart: false, expirySeconds: 300)
        #expect(rig.settle(clients) { clients.allSatisfy(\.isConnected) })
        return (rig, RigAdminClient(rig), clients)
    }

    private func session(_ admin: RigAdminClient, _ clientID: String) -> AdminSession? {
        admin.fetch { $0.session(name(clientID), $1) }
    }

    private func connectionName(_ session: AdminSession) -> (AdminConnectionName, worker: Int)? {
        guard let owner = session.owner else { return nil }
        let name = AdminSessionName(tenant: .standard, clientID: session.clientID)
        return (
            AdminConnectionName(session: name, token: owner.token),
            Int(owner.address.worker.rawValue)
        )
    }

    // MARK: Publish

    @Test("a publish completes once every receiver has it, in order, despite range faults")
    func publishes() {
        var options = RigOptions()
        options.hostFaultPercent = 10
        let (rig, admin, clients) = serving(1, options)
        let asked = [clients[1].subscribe(["t/+"]), clients[2].subscribe(["t/#"])]
        #expect(
            rig.settle(clients) {
                clients[1].responses[asked[0]] != nil && clients[2].responses[asked[1]] != nil
            })
        for number in 0..<10 {
            let response = admin.ask(publish("t/1", "\(number)"), while: clients)
            #expect(response == .published(.delivered))
        }
        #expect(rig.settle(clients) { clients[2].received.count == 10 })
        #expect(clients[1].received.map(\.payload) == (0..<10).map { "\($0)" })
        #expect(clients[2].received.map(\.payload) == (0..<10).map { "\($0)" })
        #expect(rig.rigWorkers.allSatisfy { $0.worker.load.trackers == 0 })
    }

    @Test("a QoS 1 publish to an offline persistent session completes once it is stored")
    func publishToAbsent() {
        let (rig, admin, clients) = serving(2)
        let asked = clients[2].subscribe(["t"])
        #expect(rig.settle(clients) { clients[2].responses[asked] != nil })
        clients[2].leave()
        #expect(rig.settle(clients) { clients[2].link == nil })
        #expect(admin.ask(publish("t", "kept")) == .published(.delivered))
        #expect(session(admin, "stored")?.queuedMessages == 1)
        #expect(session(admin, "stored")?.isOnline == false)
    }

    @Test(
        "a message that only an offline session would get at QoS 0 is reported as dropped",
        arguments: [
            (QoS.atMostOnce, QoS.atLeastOnce, "t"), (.atLeastOnce, .atMostOnce, "t"),
            (.atMostOnce, .atLeastOnce, "$oshare/g/t"),
        ])
    func dropped(published: QoS, subscribed: QoS, filter: String) {
        let (rig, admin, clients) = serving(4)
        let request = publish("t", "x", qos: published) { $0.publisher = AdminMessage.apiPublisher }
        let asked = clients[2].subscribe([filter], qos: subscribed)
        #expect(rig.settle(clients) { clients[2].responses[asked] != nil })
        #expect(admin.ask(request, while: clients) == .published(.delivered))
        #expect(rig.settle(clients) { clients[2].received.count == 1 })
        clients[2].leave()
        #expect(rig.settle(clients) { session(admin, "stored")?.offlineSince != nil })
        #expect(admin.ask(request) == .published(.dropped))
        let other = clients[0].subscribe(["t"])
        #expect(rig.settle(clients) { clients[0].responses[other] != nil })
        #expect(admin.ask(request, while: clients) == .published(.delivered))
    }

    @Test("a copy replaces the retained message of a copy, and no other")
    func retainedCopy() {
        let (rig, admin, clients) = serving(5)
        func copy(_ payload: String) -> AdminResponse? {
            let request = publish("state", payload) {
                $0.retain = true
                $0.publisher = RetainOnlyPublisher.copyClientID
            }
            return admin.ask(request, while: clients)
        }
        func stored() -> [UInt8]? {
            admin.fetch { $0.retained(.standard, topic: Array("state".utf8), $1) }?.message.payload
        }
        for payload in ["off", "open"] {
            #expect(copy(payload) == .published(.noMatchingSubscribers))
            #expect(stored() == Array(payload.utf8))
        }
        clients[0].publish("state", "closed", qos: .atLeastOnce, retain: true)
        #expect(rig.settle(clients) { clients[0].sending.isEmpty })
        #expect(copy("open") == .published(.dropped))
        #expect(stored() == Array("closed".utf8))
    }

    @Test("a publish without subscribers reports that none matched")
    func nobody() {
        let (_, admin, _) = serving(3)
        #expect(admin.ask(publish("nobody", "x")) == .published(.noMatchingSubscribers))
        #expect(
            admin.ask(publish("nobody", "x", qos: .atMostOnce))
                == .published(.noMatchingSubscribers))
    }

    @Test(
        "a publish to an invalid topic is rejected with the reason",
        arguments: [
            ("", AdminFailure.topicInvalid), ("a/+", .topicInvalid), ("a/#/b", .topicInvalid),
            ("$SYS/broker/uptime", .topicInvalid), ("a\u{0}b", .topicInvalid),
        ])
    func badTopics(topic: String, refusal: AdminFailure) {
        let (_, admin, _) = serving(4)
        #expect(admin.ask(publish(topic, "x")) == .refused(refusal))
    }

    @Test("an invalid message is rejected with the reason")
    func badMessages() {
        let (_, admin, _) = serving(5)
        func refusal(_ change: (inout AdminMessage) -> Void) -> AdminResponse? {
            admin.ask(publish("t", "x", change: change))
        }
        #expect(refusal { $0.topic = [0x61, 0xFF] } == .refused(.topicInvalid))
        #expect(refusal { $0.properties.payloadFormat = 2 } == .refused(.propertyInvalid))
        #expect(refusal { $0.properties.responseTopic = [0x23] } == .refused(.propertyInvalid))
        #expect(refusal { $0.properties.responseTopic = [] } == .refused(.propertyInvalid))
        #expect(refusal { $0.properties.contentType = [0xC0] } == .refused(.propertyInvalid))
        #expect(
            refusal {
                $0.properties.userProperties = .init(
                    repeating: .init(name: [], value: []), count: 101)
            } == .refused(.propertyInvalid))
        #expect(refusal { $0.payload = .init(repeating: 0, count: 9 << 20) } == .refused(.tooLarge))
    }

    // MARK: Retained

    @Test(
        "retained messages are listed in pages, shown with all their properties, and cleared once")
    func retained() {
        let (_, admin, _) = serving(6)
        for number in 0..<25 {
            let request = publish("r/\(number)", "payload \(number)") {
                $0.retain = true
                $0.expirySeconds = 3_600
                $0.properties.contentType = Array("text/plain".utf8)
                $0.properties.userProperties = [.init(name: [0x61], value: [0x62])]
            }
            #expect(admin.ask(request) == .published(.noMatchingSubscribers))
        }
        var list = AdminList(tenant: .standard)
        list.pattern = Array("r/+".utf8)
        list.limit = 4
        var topics: Set<[UInt8]> = []
        var count = 0
        for _ in 0..<100 {
            guard let page = admin.fetch({ $0.retainedTopics(list, $1) }) else { break }
            topics.formUnion(page.items)
            count += page.items.count
            #expect(page.items.count <= 4)
            list.cursor = page.cursor
            if page.cursor.isEmpty { break }
        }
        #expect(count == 25)
        #expect(topics.count == 25)
        let topic = Array("r/7".utf8)
        let shown = admin.fetch { $0.retained(.standard, topic: topic, $1) }
        guard let (message, expiresAt) = shown else {
            Issue.record("r/7 is not retained")
            return
        }
        #expect(String(decoding: message.payload, as: UTF8.self) == "payload 7")
        #expect(message.properties.contentType == Array("text/plain".utf8))
        #expect(message.properties.userProperties == [.init(name: [0x61], value: [0x62])])
        #expect(expiresAt > message.publishedAt)
        #expect(admin.call { $0.clearRetained(.standard, topic: topic, $1) } == .done)
        #expect(admin.call { $0.clearRetained(.standard, topic: topic, $1) } == .refused(.notFound))
        #expect(admin.call { $0.retained(.standard, topic: topic, $1) } == .refused(.notFound))
    }

    @Test("another tenant's retained message is not found")
    func otherTenant() throws {
        let (_, admin, _) = serving(7)
        let request = publish("r", "x") { $0.retain = true }
        #expect(admin.ask(request) == .published(.noMatchingSubscribers))
        let other = try #require(TenantName("other"))
        let topic = Array("r".utf8)
        #expect(admin.call { $0.retained(other, topic: topic, $1) } == .refused(.notFound))
        #expect(admin.call { $0.clearRetained(other, topic: topic, $1) } == .refused(.notFound))
        #expect(
            admin.call { $0.retained(.standard, topic: Array("+".utf8), $1) }
                == .refused(.topicInvalid))
    }

    // MARK: Sessions

    @Test(
        """
        persistent and clean sessions are listed once each, in pages, filtered by prefix and \
        presence
        """)
    func listsSessions() {
        let (rig, admin, clients) = serving(8)
        let more = (0..<12).map { RigClient(rig, "extra-\($0)") }
        for (index, client) in more.enumerated() {
            let isStored = index % 2 == 0
            client.connect(to: index % 3, cleanStart: !isStored, expirySeconds: isStored ? 300 : 0)
        }
        #expect(rig.settle(clients + more) { more.allSatisfy(\.isConnected) })
        more[0].leave()
        #expect(rig.settle(clients + more) { more[0].link == nil })
        func names(_ change: (inout AdminList) -> Void) -> [String] {
            var list = AdminList(tenant: .standard)
            list.limit = 2
            change(&list)
            return admin.sessions(list).map {
                String(decoding: $0.clientID, as: UTF8.self)
            }
            .sorted()
        }
        #expect(
            names { _ in } == (["one", "two", "stored"] + (0..<12).map { "extra-\($0)" }).sorted())
        #expect(
            names { $0.pattern = Array("extra-1".utf8) } == ["extra-1", "extra-10", "extra-11"])
        #expect(names { $0.presence = .offline } == ["extra-0"])
        #expect(names { $0.presence = .online }.count == 14)
        #expect(names { $0.tenant = TenantName("other") ?? .standard } == [])
    }

    @Test("a session is shown with its connection, and an unknown session is not found")
    func showsSession() {
        let (_, admin, clients) = serving(9)
        for (worker, clientID) in ["one", "two", "stored"].enumerated() {
            guard let session = session(admin, clientID),
                let (name, position) = connectionName(session)
            else {
                Issue.record("\(clientID) is not found")
                continue
            }
            #expect(session.isOnline)
            #expect(session.isStored == (clientID == "stored"))
            #expect(position == worker)
            guard case .connection(let connection) = admin.ask(.connection(name), worker: position)
            else {
                Issue.record("no connection of \(clientID)")
                continue
            }
            #expect(connection.version == .v5)
            #expect(connection.peer.hasPrefix("127.0.0.1:"))
            #expect(connection.connectedAt >= 1_700_000_000_000)
            // Other workers do not have the connection.
            #expect(admin.ask(.connection(name), worker: (position + 1) % 3) == .refused(.moved))
        }
        #expect(admin.call { $0.session(name("nobody"), $1) } == .refused(.notFound))
        #expect(clients.filter(\.isConnected).count == 3)
    }

    @Test(
        """
        [refusal D06] a disconnected client gets 0x98; a persistent session stays and a clean \
        session is removed
        """
    )
    func disconnects() throws {
        let (rig, admin, clients) = serving(10)
        for client in [clients[0], clients[2]] {
            let session = try #require(self.session(admin, client.clientID))
            let (name, position) = try #require(connectionName(session))
            #expect(admin.ask(.disconnect(name), worker: position) == .done)
            #expect(rig.settle(clients) { client.link == nil })
            #expect(client.disconnect?.reasonCode == .administrativeAction)
            #expect(rig.settle(clients) { self.session(admin, client.clientID)?.isOnline != true })
            #expect(admin.ask(.disconnect(name), worker: position) == .refused(.moved))
        }
        #expect(session(admin, "one") == nil)
        #expect(session(admin, "stored")?.isStored == true)
    }

    @Test("a terminated session is removed, whether persistent or clean, connected or not")
    func terminates() {
        let (rig, admin, clients) = serving(11)
        for client in [clients[0], clients[2]] {
            #expect(
                admin.call { $0.terminate(name(client.clientID), publishesWill: false, $1) }
                    == .done)
            #expect(rig.settle(clients) { client.link == nil })
            #expect(rig.settle(clients) { self.session(admin, client.clientID) == nil })
            #expect(
                admin.call { $0.terminate(name(client.clientID), publishesWill: false, $1) }
                    == .refused(.notFound))
        }
    }

    @Test("no call for a session accepts the name of an internal queue")
    func hiddenQueue() throws {
        let (_, admin, _) = serving(20)
        let hidden = AdminSessionName(tenant: .standard, clientID: Array("\0$sink/a".utf8))
        try #require(hidden.isHidden)
        let wanted = AdminSubscription(filter: [0x61], options: SubscriptionOptions(rawValue: 1))
        let responses = [
            admin.call { $0.session(hidden, $1) },
            admin.call { $0.subscriptions(hidden, skip: 0, $1) },
            admin.call { $0.terminate(hidden, publishesWill: false, $1) },
            admin.call { $0.subscribe(hidden, wanted, $1) },
            admin.call { $0.unsubscribe(hidden, filter: wanted.filter, $1) },
        ]
        #expect(responses == Array(repeating: .refused(.malformed), count: 5))
    }

    @Test("a call brings a list's limit into the bounds of a page", arguments: [-1, 0, Int.max])
    func pageSize(limit: Int) {
        let (_, admin, _) = serving(21)
        var list = AdminList(tenant: .standard)
        list.limit = limit
        list.pattern = Array("stored".utf8)
        list.search.isExactID = true
        #expect(list.pageSize == (limit > 0 ? NodeRequestLimits.pageMax : 1))
        let page = admin.fetch { $0.storedSessions(list, $1) }
        #expect(page?.sessions.count == 1)
    }

    // MARK: Subscriptions on behalf of a client

    @Test(
        """
        a subscription on behalf of a clean or persistent session delivers, is listed and can be \
        removed
        """)
    func subscribesOnBehalf() throws {
        let (rig, admin, clients) = serving(12)
        let options = SubscriptionOptions(rawValue: 1)
        for client in [clients[0], clients[2]] {
            let session = try #require(self.session(admin, client.clientID))
            let (name, position) = try #require(connectionName(session))
            let wanted = AdminSubscription(
                filter: Array("on/behalf/#".utf8), options: options, subscriptionID: 5)
            func subscribe() -> AdminResponse? {
                session.isStored
                    ? admin.subscribe(name.session, wanted)
                    : admin.ask(.subscribeConnection(name, wanted), worker: position)
            }
            #expect(subscribe() == .subscribed(maximumQoS: .atLeastOnce, isNew: true))
            #expect(subscribe() == .subscribed(maximumQoS: .atLeastOnce, isNew: false))
            let shown =
                session.isStored
                ? admin.subscriptions(name.session)
                : admin.ask(.connectionSubscriptions(name, skip: 0), worker: position)
            #expect(shown == .subscriptionPage([wanted], hasMore: false))
            #expect(
                admin.ask(publish("on/behalf/1", "x"), while: clients) == .published(.delivered))
            #expect(rig.settle(clients) { client.received.last?.payload == "x" })
            #expect(client.received.last?.subscriptionIDs == [5])
            func unsubscribe() -> AdminResponse? {
                session.isStored
                    ? admin.call { $0.unsubscribe(name.session, filter: wanted.filter, $1) }
                    : admin.ask(
                        .unsubscribeConnection(name, filter: wanted.filter), worker: position)
            }
            #expect(unsubscribe() == .done)
            #expect(unsubscribe() == .refused(.notFound))
            // The route is removed slightly later. Until then, a message that matches it reaches no
            // client.
            #expect(
                rig.settle(clients) {
                    admin.ask(publish("on/behalf/1", "y")) == .published(.noMatchingSubscribers)
                })
            #expect(client.received.last?.payload == "x")
        }
        #expect(clients.flatMap(\.complaints) == [])
    }

    @Test(
        """
        an offline persistent session can be subscribed and receives the messages queued since \
        then
        """)
    func subscribesAbsent() {
        let (rig, admin, clients) = serving(13)
        clients[2].leave()
        #expect(rig.settle(clients) { clients[2].link == nil })
        let wanted = AdminSubscription(
            filter: Array("away".utf8), options: SubscriptionOptions(rawValue: 2))
        #expect(
            admin.subscribe(name("stored"), wanted)
                == .subscribed(maximumQoS: .exactlyOnce, isNew: true))
        #expect(admin.ask(publish("away", "kept")) == .published(.delivered))
        clients[2].connect(to: 0, cleanStart: false, expirySeconds: 300)
        #expect(rig.settle(clients) { clients[2].received.map(\.payload) == ["kept"] })
        #expect(admin.call { $0.subscribe(name("nobody"), wanted, $1) } == .refused(.notFound))
    }

    @Test("a persistent session can be subscribed when the tenant's filter limit is Int.max")
    func subscribesWithoutLimit() throws {
        let rig = try SettingRig(["MaxTopicFiltersPerInbox": "\(Int.max)"])
        _ = rig.connect("stored", expiry: 300)
        let wanted = AdminSubscription(
            filter: Array("a".utf8), options: SubscriptionOptions(rawValue: 1))
        #expect(
            RigAdminClient(rig.rig).subscribe(name("stored"), wanted)
                == .subscribed(maximumQoS: .atLeastOnce, isNew: true))
    }

    /// Returns whether an inbox on the worker has recorded a subscription change that is not yet
    /// complete.
    private func hasUnfinished(_ rigWorker: RigWorker) -> Bool {
        var unfinished = 0
        rigWorker.worker.host.forEachMachine { _, machine in
            unfinished += (machine as? InboxMachine)?.metrics.unfinished ?? 0
        }
        return unfinished > 0
    }

    /// Returns the first of a hundred candidate names whose range the worker leads.
    private func name(
        ledBy address: RigWorker, _ store: StoreKind, _ key: ([UInt8]) -> [UInt8]
    ) throws -> String {
        let found = (0..<100).map { "name-\($0)" }.first {
            address.worker.host.isLeading(store, at: key(Array($0.utf8)))
        }
        return try #require(found)
    }

    private func inboxKey(_ clientID: [UInt8]) -> [UInt8] {
        InboxKeys.routingKey(SessionName(tenant: Array("default".utf8), clientID: clientID))
    }

    private func routeKey(_ filter: [UInt8]) -> [UInt8] {
        DistKeys.routingKey(tenant: Array("default".utf8), filter: filter)
    }

    @Test("a SUBSCRIBE whose connection closes midway blocks none of its filters")
    func endsHalfWay() throws {
        let rig = Rig(seed: 19)
        let clientID = try name(ledBy: rig.rigWorkers[0], .inbox, inboxKey)
        let free = try name(ledBy: rig.rigWorkers[2], .dist, routeKey)
        let client = RigClient(rig, clientID)
        func wait(_ span: Duration) {
            let end = rig.now + span
            _ = rig.settle([client], 100_000) { rig.now >= end }
        }
        client.connect(to: 2, cleanStart: false, expirySeconds: 300)
        #expect(rig.settle([client]) { client.isConnected })
        // Record another change to one of the filters, and leave it unfinished for now.
        let other = AdminSubscription(
            filter: Array("busy".utf8), options: SubscriptionOptions(rawValue: 1))
        RigAdminClient(rig).post(to: 1) { $0.subscribe(name(clientID), other, $1) }
        try #require(rig.run { hasUnfinished(rig.rigWorkers[0]) })
        rig.isolated = [1]
        _ = client.subscribe([free, "busy"])
        wait(.seconds(1))
        // The inbox responds to the next retry only after the connection has closed.
        rig.isolated = [0, 1]
        wait(.milliseconds(500))
        client.cut()
        wait(.milliseconds(100))
        rig.isolated = []
        client.connect(to: 2, cleanStart: false, expirySeconds: 300)
        #expect(rig.settle([client]) { client.isConnected })
        let start = rig.now
        let again = client.subscribe([free])
        #expect(rig.settle([client]) { client.responses[again] == [.grantedQoS2] })
        #expect(rig.now - start < .seconds(10))
    }

    @Test("a subscription on behalf of a client keeps its granted QoS when its route is added late")
    func routeComesLate() throws {
        let rig = try SettingRig(["MaximumQoS": "1"])
        let rigWorkers = rig.rig.rigWorkers
        let filter = Array("late/#".utf8)
        let far = try #require(
            rigWorkers.firstIndex { $0.worker.host.isLeading(.dist, at: routeKey(filter)) })
        let near = (far + 1) % rigWorkers.count
        let clientID = try name(ledBy: rigWorkers[near], .inbox, inboxKey)
        let reader = rig.connect(clientID, to: near, expiry: 600)
        let other = rig.connect("other", to: near)
        #expect(rig.subscribe(other, "other/#") == "0x1")
        rigWorkers[far].worker.host.fault = FaultKnob(percent: 100, splitsMax: 0, seed: 1)
        // The proposal that was already sent to the range eventually arrives. Commands queued
        // behind it time out.
        #expect(rig.unsubscribe(other, "other/#") == "0x0")
        rig.pass(5_000)
        let admin = RigAdminClient(rig.rig)
        let wanted = AdminSubscription(filter: filter, options: SubscriptionOptions(rawValue: 2))
        let ticket = admin.post(to: near) { $0.subscribe(name(clientID), wanted, $1) }
        rig.settle(100_000) { !admin.responses(ticket).isEmpty }
        #expect(admin.responses(ticket) == [.refused(.unavailable)])
        rigWorkers[far].worker.host.fault = nil
        rig.pass(5_000)
        try rig.set(["MaximumQoS": "2"])
        _ = rig.publish(rig.connect("publisher"), "late/a", qos: .exactlyOnce)
        rig.settle { !reader.received.isEmpty }
        #expect(reader.received.first?.qos == .atLeastOnce)
    }

    @Test("a change that waits too long for an earlier one is rejected and never applied")
    func givesUpOnBusyFilter() throws {
        let (rig, admin, clients) = serving(15)
        func wanted(_ qos: UInt8) -> AdminSubscription {
            AdminSubscription(
                filter: Array("busy".utf8), options: SubscriptionOptions(rawValue: qos))
        }
        let key = InboxKeys.routingKey(
            SessionName(tenant: Array("default".utf8), clientID: Array("stored".utf8)))
        let home = try #require(
            rig.rigWorkers.firstIndex { $0.worker.host.isLeading(.inbox, at: key) })
        let carrier = (home + 1) % rig.rigWorkers.count
        let first = admin.post(to: carrier) { $0.subscribe(name("stored"), wanted(1), $1) }
        // The inbox has recorded the change, but the worker that must complete it is not notified.
        try #require(rig.run { hasUnfinished(rig.rigWorkers[home]) })
        rig.isolated = [carrier]
        let start = rig.now
        let second = admin.post(to: home) { $0.subscribe(name("stored"), wanted(2), $1) }
        _ = rig.run(100_000) { admin.respond(second, by: home) != nil }
        #expect(admin.respond(second, by: home) == .refused(.busy))
        #expect(rig.now - start >= NodeRequestLimits.changeWaitsMax)
        rig.isolated = []
        #expect(rig.settle(clients) { admin.respond(first, by: carrier) != nil })
        #expect(
            admin.subscriptions(name("stored"))
                == .subscriptionPage([wanted(1)], hasMore: false))
    }

    @Test(
        "an invalid filter is rejected",
        arguments: ["", "a/#/b", "a+", "$share/g", "$share/+/a", "a\u{0}"])
    func badFilters(filter: String) {
        let (_, admin, _) = serving(14)
        let wanted = AdminSubscription(
            filter: Array(filter.utf8), options: SubscriptionOptions(rawValue: 0))
        #expect(admin.call { $0.subscribe(name("stored"), wanted, $1) } == .refused(.filterInvalid))
    }

    @Test("a shared subscription on behalf of a client delivers the messages in the group's inbox")
    func sharesOnBehalf() {
        let (rig, admin, clients) = serving(18)
        let asked = clients[2].subscribe(["$share/g/jobs"])
        #expect(rig.settle(clients) { clients[2].responses[asked] != nil })
        clients[2].leave()
        #expect(rig.settle(clients) { clients[2].link == nil })
        clients[1].publish("jobs", "waiting", qos: .atLeastOnce)
        #expect(rig.settle(clients) { clients[1].sending.isEmpty })
        guard let known = session(admin, "one"), let (name, position) = connectionName(known) else {
            Issue.record("one is not found")
            return
        }
        let wanted = AdminSubscription(
            filter: Array("$share/g/jobs".utf8), options: SubscriptionOptions(rawValue: 1))
        #expect(
            admin.ask(.subscribeConnection(name, wanted), worker: position)
                == .subscribed(maximumQoS: .atLeastOnce, isNew: true))
        #expect(rig.settle(clients) { clients[0].received.map(\.payload) == ["waiting"] })
    }

    // MARK: Metrics

    @Test("metrics reflect the sessions, and health reports that all ranges have a leader")
    func snapshot() {
        let (_, admin, clients) = serving(15)
        var connected: UInt64 = 0
        var stored: UInt64 = 0
        for worker in 0..<3 {
            guard case .snapshot(let snapshot) = admin.ask(.snapshot, worker: worker) else {
                continue
            }
            connected += snapshot[.sessionsLive]
            stored += snapshot[.storedSessions]
            #expect(snapshot[.rangesLed] > 0)
            #expect(snapshot[.rangesWithoutLeader] == 0)
            #expect(snapshot.tenants.map(\.name) == ["default"])
            #expect(snapshot.tenants.first?.events[EventKind.clientConnected.rawValue] == 1)
            #expect(admin.health(of: worker) == WorkerHealth(worker: WorkerIndex(UInt16(worker))))
        }
        #expect(connected == UInt64(clients.count))
        #expect(stored == 1)
    }

    // MARK: Other nodes

    @Test("a request for a connection on another node is forwarded, and so is the response")
    func elsewhere() throws {
        var options = RigOptions()
        options.nodes = 2
        options.workers = 2
        let rig = Rig(seed: 17, options)
        let client = RigClient(rig, "far")
        client.connect(to: 3)
        #expect(rig.settle([client]) { client.isConnected })
        let admin = RigAdminClient(rig)
        let known = try #require(session(admin, "far"))
        let owner = try #require(known.owner)
        #expect(owner.address == rig.rigWorkers[3].worker.address)
        let name = AdminConnectionName(session: name("far"), token: owner.token)
        guard case .connection = admin.ask(.connection(name), worker: 3, at: 0) else {
            Issue.record("nothing is known of the connection")
            return
        }
        guard
            case .sessionPage(let page) = admin.ask(
                .connectedSessions(AdminList(tenant: .standard)), worker: 2, at: 1)
        else {
            Issue.record("the other node lists nothing")
            return
        }
        #expect(AdminWorkerCursor(page.cursor)?.worker == WorkerIndex(1) && page.sessions.isEmpty)
        #expect(admin.ask(.disconnect(name), worker: 3, at: 0, while: [client]) == .done)
        #expect(rig.settle([client]) { client.link == nil })
        #expect(admin.ask(.disconnect(name), worker: 3, at: 0) == .refused(.moved))
        let nowhere = WorkerAddress(node: NodeID(99), worker: WorkerIndex(0))
        NodeRequest.snapshot.envelope(ticket: 1_000, to: nowhere).withUnsafeBytes {
            rig.rigWorkers[0].worker.receiveOutside($0)
        }
        #expect(admin.responses(1_000) == [.refused(.moved)])
    }

    @Test(
        "the metric of damaged frames includes those for ranges and their clients",
        arguments: [MessageKind.proposal, .proposalResponse])
    func damagedRangeFrames(kind: MessageKind) {
        let (rig, admin, _) = serving(16)
        _ = rig.reply(of: 0, to: [0, 0, 0, 2, kind.rawValue, 0], from: 1)
        guard case .snapshot(let snapshot) = admin.ask(.snapshot, worker: 0) else {
            Issue.record("the worker has sent no snapshot")
            return
        }
        #expect(snapshot[.damagedFrames] == 1)
    }

    @Test("a malformed request is rejected or counted, and never executed")
    func nonsense() {
        let (rig, admin, _) = serving(16)
        let worker = rig.rigWorkers[0].worker
        for bytes: [UInt8] in [[9, 9, 9], [1], [2] + Array(repeating: 0, count: 20)] {
            bytes.withUnsafeBytes { worker.receiveOutside($0) }
        }
        #expect(worker.metrics[.damagedFrames] == 3)
        var unknown = NodeRequest.snapshot.envelope(ticket: 99, to: worker.address)
        unknown[unknown.count - 1] = 200
        unknown.withUnsafeBytes { worker.receiveOutside($0) }
        #expect(admin.responses(99) == [.refused(.malformed)])
    }
}

/// The results for a persistent session, in the form of the responses for a clean one.
extension RigAdminClient {
    fileprivate func subscribe(_ name: AdminSessionName, _ wanted: AdminSubscription)
        -> AdminResponse?
    {
        let grant = fetch { $0.subscribe(name, wanted, $1) }
        return grant.map { .subscribed(maximumQoS: $0.maximumQoS, isNew: $0.isNew) }
    }

    fileprivate func subscriptions(_ name: AdminSessionName) -> AdminResponse? {
        let page = fetch { $0.subscriptions(name, skip: 0, $1) }
        return page.map { .subscriptionPage($0.items, hasMore: $0.hasMore) }
    }
}
