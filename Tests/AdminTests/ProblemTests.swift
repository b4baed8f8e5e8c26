import Admin
import Base
import JSONCoding
import NodeSetup
import TestKit
import Testing

@Suite("API input and error responses", .serialized, .ownThreads)
struct ProblemTests {
    private func json(_ reply: HTTPReply?) -> JSONValue {
        reply.flatMap { try? JSONReader.decode($0.body) } ?? .null
    }

    private func rig(_ settings: [String: String]) throws -> AdminRig {
        var configuration = Configuration()
        for (name, value) in settings { try configuration.tenancy.defaults.set(name, to: value) }
        let access = try AccessControl(
            configuration, wallTime: { WallTime(milliseconds: 0) },
            random: { SecureRandom.bytes($0) })
        defer { access.stop() }
        return try AdminRig(node: { $0.tenants = access.tenants })
    }

    @Test("a 404 names what is missing")
    func notFound() throws {
        let rig = try AdminRig()
        let client = rig.client("pump")
        let cases = [
            ("GET", "sessions/x?tenant=acme", "session 'x' of tenant 'acme'"),
            ("DELETE", "sessions/x", "session 'x' of tenant 'default'"),
            ("GET", "retained/a%2Fb", "retained message on 'a/b' of tenant 'default'"),
            ("DELETE", "cluster/nodes/seven", "node 'seven'"),
            (
                "DELETE", "sessions/pump/subscriptions?filter=t",
                "subscription 't' of session 'pump' of tenant 'default'"
            ),
        ]
        for (method, path, subject) in cases {
            let problem = json(rig.request(method, "/api/v1/" + path))
            #expect(problem["detail"]?.text == subject + " not found")
            #expect(problem["code"] == "notFound")
        }
        withExtendedLifetime(client) {}
    }

    @Test("a 429 names the quota", arguments: [false, true])
    func quota(isStored: Bool) throws {
        let rig = try rig(["MaxTopicFiltersPerInbox": "1"])
        let client = rig.client("pump", isStored: isStored)
        client.subscribe("a")
        let reply = rig.request(
            "POST", "/api/v1/sessions/pump/subscriptions", json: #"{"filter":"b"}"#)
        #expect(reply?.status == 429 && json(reply)["code"] == "quotaExceeded")
        #expect(reply?.text.contains("MaxTopicFiltersPerInbox") == true)
        withExtendedLifetime(client) {}
    }

    @Test("a shared subscription for a persistent session is refused with the true reason")
    func sharedSubscription() throws {
        let rig = try AdminRig()
        let client = rig.client("pump", isStored: true)
        let reply = rig.request(
            "POST", "/api/v1/sessions/pump/subscriptions", json: #"{"filter":"$share/g/a"}"#)
        #expect(reply?.status == 422 && reply?.text.contains("persistent session") == true)
        withExtendedLifetime(client) {}
    }

    @Test(
        "null is an absent member, and a byte order mark is skipped",
        arguments: [
            #"{"topic":"a","payload":"x","payloadBase64":null,"qos":null,"userProperties":null}"#,
            "\u{FEFF}" + #"{"topic":"a"}"#,
        ])
    func lenientBodies(body: String) throws {
        #expect(try AdminRig().request("POST", "/api/v1/publish", json: body)?.status == 200)
    }

    @Test("of the topics that start with $, only the reserved ones are refused")
    func dollarTopics() throws {
        let rig = try AdminRig()
        for (topic, status) in [("$aws/things/a", 200), ("$SYS/a", 422), ("$share/g/a", 422)] {
            let reply = rig.request("POST", "/api/v1/publish", json: #"{"topic":"\#(topic)"}"#)
            #expect(reply?.status == status, "\(topic)")
        }
    }

    @Test("the retained list pages through topics of the greatest length")
    func longCursor() throws {
        let rig = try rig(["MaxTopicLength": "65535", "MaxTopicLevelLength": "65535"])
        let topics = ["a", "b", "c"].map { String(repeating: $0, count: 65_000) }
        for topic in topics {
            let body = #"{"topic":"\#(topic)","payload":"x","retain":true,"qos":1}"#
            #expect(rig.request("POST", "/api/v1/publish", json: body)?.status == 200)
        }
        var listed: [String] = []
        var cursor = ""
        for _ in 0..<20 {
            let page = json(rig.request("GET", "/api/v1/retained?limit=1" + cursor))
            listed += (page["items"]?.list ?? []).compactMap { $0["topic"]?.text }
            guard let next = page["cursor"]?.text else { break }
            cursor = "&cursor=" + next
        }
        #expect(listed.count == 3 && Set(listed) == Set(topics))
    }

    @Test("a large body waits for its owner's earlier one, and a small one passes both")
    func largeBodiesWait() throws {
        let memory = LargeMemory()
        memory.setLimit(32 << 20)
        let rig = try AdminRig(bodyBytesMax: 4 << 20, memory: memory)
        let body = String(repeating: " ", count: 3 << 20) + #"{"topic":"a"}"#
        let uploads = (1...2).map { count in
            let connection = HTTPConnection(port: rig.httpPort)
            connection.send(
                "POST /api/v1/publish HTTP/1.1\r\nHost: localhost\r\n"
                    + "Content-Type: application/json\r\nContent-Length: \(body.utf8.count)\r\n\r\n"
            )
            #expect(Patience.waits { rig.state.requestCount == count })
            return connection
        }
        #expect(rig.request("POST", "/api/v1/publish", json: #"{"topic":"a"}"#)?.status == 200)
        #expect(rig.state.openCount == 1)
        for upload in uploads {
            upload.send(body)
            #expect(upload.reply()?.status == 200)
        }
    }

    @Test("concurrent medium bodies are limited, and small ones are still served")
    func mediumBodies() throws {
        let rig = try AdminRig(bodyBytesMax: 4 << 20)
        let padding = String(repeating: " ", count: 900 << 10)
        func publish(_ prefix: String) -> Int? {
            rig.request("POST", "/api/v1/publish", json: prefix + #"{"topic":"a"}"#)?.status
        }
        var held: [HTTPConnection] = []
        // A held upload may itself be rejected while a probe takes the last room.
        let isFull = Patience.waits {
            let connection = HTTPConnection(port: rig.httpPort)
            connection.send(
                "POST /api/v1/publish HTTP/1.1\r\nHost: localhost\r\n"
                    + "Content-Length: 1000000\r\n\r\n"
                    + padding)
            held.append(connection)
            return publish(padding) == 503
        }
        #expect(isFull && held.count >= AdminLimits.openBodyBytesMax / 2 / padding.utf8.count)
        #expect(publish("") == 200)
        held = []
        #expect(Patience.waits { publish(padding) == 200 })
    }
}
