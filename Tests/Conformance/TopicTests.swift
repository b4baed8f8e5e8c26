import MQTT
import Testing

/// Topic names, topic filters, and shared subscriptions.
@Suite("Topics", .waiting)
struct TopicTests {
    static let versions: [ProtocolVersion] = [.v5, .v311]

    @Test(
        """
        [MQTT-3.3.2-3] [v3 MQTT-3.3.2-3] a delivered message matches the filter and keeps its \
        topic name
        """, arguments: Host.all, versions)
    func deliveriesMatch(host: Host, version: ProtocolVersion) throws {
        let scene = try Scene(host)
        let publisher = try scene.connected("p", version)
        let names = ["a", "a/b", "a/b/c", "a/", "/", "b", "a/b/d", "A"]
        let expected: [String: Set<String>] = [
            "a/#": ["a", "a/b", "a/b/c", "a/", "a/b/d"], "a/+": ["a/b", "a/"],
            "+": ["a", "b", "A"],
            "+/+": ["a/b", "a/", "/"], "a/+/c": ["a/b/c"], "/#": ["/"], "#": Set(names),
        ]
        let end = scene.topic("end")
        let clients = try expected.keys.enumerated().map { index, filter in
            let client = try scene.connected("\(index)", version)
            try client.subscribe(scene.topic("t/" + filter))
            try client.subscribe(end)
            return (filter, client)
        }
        for name in names { try publisher.publish(scene.topic("t/" + name), "x") }
        try publisher.publish(end)
        for (filter, client) in clients {
            var got: Set<String> = []
            while true {
                let topic = try client.receive().topic
                if topic == end { break }
                #expect(got.insert(String(topic.dropFirst(scene.topic("t/").count))).inserted)
            }
            // "#" also matches its parent level, but the test does not publish to that topic.
            #expect(got == expected[filter], "\(filter)")
        }
    }

    @Test(
        """
        [MQTT-1.5.4-3, MQTT-4.7.3-4] [v3 MQTT-1.5.3-3, MQTT-4.7.3-4] names are compared byte by \
        byte: nothing is normalised, substituted or stripped
        """, arguments: Host.all, versions)
    func namesAreBytes(host: Host, version: ProtocolVersion) throws {
        let scene = try Scene(host)
        let publisher = try scene.connected("p", version)
        let levels = [
            "caf\u{E9}", "cafe\u{301}", "CAF\u{C9}", "\u{FEFF}a", "a", " a", "a\u{FEFF}", "ﬀ", "ff",
            "\u{1F426}", "a b", "a ",
        ]
        for level in levels {
            let client = try scene.connected("a", version)
            try client.subscribe(scene.topic(level))
            for other in levels { try publisher.publish(scene.topic(other), other) }
            let arrival = try client.receive()
            #expect(Array(arrival.topic.utf8) == Array(scene.topic(level).utf8))
            #expect(Array(arrival.payload) == Array(level.utf8))
            try client.expectNothing()
        }
    }

    @Test(
        "[MQTT-4.7.3-3] [v3 MQTT-4.7.3-3] topic names and filters may be up to 65,535 bytes long",
        arguments: Host.all, versions)
    func longestName(host: Host, version: ProtocolVersion) throws {
        let scene = try Scene(host)
        let client = try scene.connected("a", version)
        let room = 65_535 - scene.topic("").utf8.count
        let longest = scene.topic(String(repeating: "x", count: room))
        let suback = try client.subscribe(longest)
        #expect(suback.reasonCodes == [.grantedQoS2])
        try client.publish(longest, "long")
        let arrival = try client.receive()
        #expect(arrival.topic == longest)
        #expect(arrival.text == "long")
    }

    @Test(
        "a filter with a share name may have 65,280 bytes, and a longer one is refused",
        arguments: Host.all, versions)
    func longestSharedFilter(host: Host, version: ProtocolVersion) throws {
        let scene = try Scene(host)
        let (client, _) = try scene.connectPersistent("a", version)
        let share = "$share/g/"
        let room = TopicLimits.patternLengthMax - (share + scene.topic("")).utf8.count
        let longest = scene.topic(String(repeating: "x", count: room))
        let refusal: ReasonCode = version == .v5 ? .topicFilterInvalid : .unspecifiedError
        for more in [1, 65_535 - TopicLimits.patternLengthMax] {
            let longer = share + longest + String(repeating: "x", count: more)
            #expect(try client.subscribe(longer).reasonCodes == [refusal])
        }
        #expect(try client.subscribe(share + longest).reasonCodes == [.grantedQoS2])
        try scene.connected("p", version).publish(longest, "long")
        #expect(try client.receive().text == "long")
    }

    @Test(
        """
        [MQTT-4.7.1-1, MQTT-4.7.1-2, MQTT-4.7.3-1, MQTT-4.8.2-1, MQTT-4.8.2-2] \
        [v3 MQTT-4.7.1-2, MQTT-4.7.1-3, MQTT-4.7.3-1] a malformed filter ends the connection
        """, arguments: Host.all, versions)
    func wrongFilters(host: Host, version: ProtocolVersion) throws {
        let scene = try Scene(host)
        let wildcards = [
            "a#", "#/a", "a/#/b", "##", "a+", "+a/b", "a/++", "$share/g+/a", "$share/g#/a",
            "$share/+/a",
        ]
        let shares = ["$share/", "$share//a", "$share/g", "$share/g/"]
        for filter in wildcards + shares {
            let client = try scene.connected("a", version)
            if version != .v5, shares.contains(filter) {
                #expect(try client.subscribe(filter).reasonCodes == [.unspecifiedError])
                continue
            }
            let options = SubscriptionOptions(rawValue: 0)
            let request = SubscribeRequest(
                packetID: 1, entries: [.init(filter: Array(filter.utf8), options: options)])
            client.send { request.encode(version, into: &$0) }
            try client.expectRefusal(.malformedPacket)
        }
        let client = try scene.connected("b", version)
        #expect(try client.subscribe("$share/g/a/#", "/", "+/+").reasonCodes.count == 3)
    }

    @Test("[MQTT-4.7.3-1] an empty filter is a protocol error", arguments: Host.all)
    func emptyFilter(host: Host) throws {
        let client = try Scene(host).connected()
        let request = SubscribeRequest(
            packetID: 1, entries: [.init(filter: [], options: SubscriptionOptions(rawValue: 0))])
        client.send { request.encode(.v5, into: &$0) }
        try client.expectRefusal(.protocolError)
    }

    @Test(
        """
        [MQTT-4.7.2-1] [v3 MQTT-4.7.2-1] a filter that begins with a wildcard does not match a \
        topic that begins with $, and client messages to a reserved topic are not delivered
        """, arguments: Host.all, versions)
    func dollarTopics(host: Host, version: ProtocolVersion) throws {
        let scene = try Scene(host)
        let client = try scene.connected("a", version)
        #expect(try client.subscribe("$SYS/#").reasonCodes == [.grantedQoS2])
        #expect(try client.subscribe("$own/#", scene.topic("#")).reasonCodes.count == 2)
        let code: ReasonCode = version == .v5 ? .topicNameInvalid : .success
        for (packetID, name) in ["$SYS/", "$oshare/g/", "$share/g/"].enumerated() {
            let topic = name + scene.topic("x")
            client.sendPublish(topic)
            client.sendPublish(topic, qos: .atLeastOnce, packetID: UInt16(packetID + 1))
            #expect(try client.acknowledged(.puback, UInt16(packetID + 1)) == code, "\(name)")
        }
        try client.expectNothing()
    }

    // MARK: Shared subscriptions

    @Test(
        """
        [MQTT-4.8.2-3] each message of a shared subscription goes to one member, at that member's \
        granted QoS
        """, arguments: Host.all, versions)
    func membersShare(host: Host, version: ProtocolVersion) throws {
        let scene = try Scene(host)
        let publisher = try scene.connected("p", version)
        let filter = "$share/g/" + scene.topic("+")
        let members = try QoS.allCases.map { qos in
            let client = try scene.connected("m\(qos)", version)
            #expect(try client.subscribe(filter, qos: qos).reasonCodes == [.granted(qos)])
            try client.subscribe(scene.topic("end/of/it"), qos: .atLeastOnce)
            return client
        }
        for number in 0..<30 {
            try publisher.publish(scene.topic("t"), "\(number)", qos: .exactlyOnce)
        }
        try publisher.publish(scene.topic("end/of/it"), "end")
        var got: [String] = []
        for (qos, member) in zip(QoS.allCases, members) {
            while true {
                let arrival = try member.receive()
                if arrival.text == "end" { break }
                #expect(arrival.qos == qos)
                got.append(arrival.text)
            }
        }
        #expect(got.sorted() == (0..<30).map(String.init).sorted())
    }

    @Test(
        """
        [MQTT-4.8.2-6] a message that a member refused with 0x80 or above is not sent to another \
        member
        """, arguments: Host.all, [QoS.atLeastOnce, .exactlyOnce])
    func refusedGoesToNobody(host: Host, qos: QoS) throws {
        let scene = try Scene(host)
        let publisher = try scene.connected("p")
        let filter = "$share/g/" + scene.topic()
        let first = try scene.connected("a")
        try first.subscribe(filter)
        try publisher.publish(scene.topic(), "refused", qos: qos)
        let arrival = try first.message()
        let second = try scene.connected("b")
        try second.subscribe(filter)
        first.send(qos == .atLeastOnce ? .puback : .pubrec, arrival.packetID, .notAuthorized)
        try first.expectNothing()
        try first.unsubscribe(filter)
        #expect(try received(by: second, from: publisher, scene, qos) == ["next"])
        try second.expectNothing()
        try first.expectNothing()
    }

    /// Publishes until a message reaches `member`, because the group learns asynchronously that
    /// another member has left. Returns the payloads of the first round in which `member` received
    /// any. A marker message ends each round.
    private func received(
        by member: ScriptedClient, from publisher: ScriptedClient, _ scene: borrowing Scene,
        _ qos: QoS
    ) throws -> Set<String> {
        try member.subscribe(scene.topic("mark"))
        var got: Set<String> = []
        while got.isEmpty {
            try publisher.publish(scene.topic(), "next", qos: qos)
            try publisher.publish(scene.topic("mark"), "mark", qos: qos)
            while case let text = try member.receive().text, text != "mark" { got.insert(text) }
        }
        return got
    }

    @Test(
        """
        [MQTT-4.8.2-4] an interrupted QoS 2 delivery is completed to the same member when it \
        reconnects
        """, arguments: Host.all)
    func begunDeliveryStaysWithMember(host: Host) throws {
        let scene = try Scene(host)
        let publisher = try scene.connected("p")
        let filter = "$share/g/" + scene.topic()
        let (first, _) = try scene.connectPersistent("a")
        try first.subscribe(filter)
        try publisher.publish(scene.topic(), "begun", qos: .exactlyOnce)
        #expect(try first.message().text == "begun")
        let second = try scene.connected("b")
        try second.subscribe(filter)
        first.dropConnection()
        let (again, present) = try scene.connectPersistent("a")
        #expect(present)
        let arrival = try again.receive()
        #expect(arrival.text == "begun" && arrival.dup)
        try second.expectNothing()
    }

    @Test(
        """
        [MQTT-4.8.2-5] if a member's session ends during a QoS 2 delivery, no other member gets \
        the message
        """, arguments: Host.all)
    func endedMemberTakesMessageAlong(host: Host) throws {
        let scene = try Scene(host)
        let publisher = try scene.connected("p")
        let filter = "$share/g/" + scene.topic()
        let first = try scene.connected("a")
        try first.subscribe(filter)
        try publisher.publish(scene.topic(), "begun", qos: .exactlyOnce)
        #expect(try first.message().text == "begun")
        let second = try scene.connected("b")
        try second.subscribe(filter)
        try first.disconnect()
        let got = try received(by: second, from: publisher, scene, .exactlyOnce)
        #expect(got == ["next"])
        try second.expectNothing()
    }
}
