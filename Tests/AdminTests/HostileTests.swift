import Admin
import Base
import TestKit
import Testing

@Suite("Bad input at the HTTP port", .serialized, .ownThreads)
struct HostileTests {
    private static func post(_ body: String, _ headers: String = "") -> String {
        "POST /api/v1/publish HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n"
            + "Content-Length: \(body.utf8.count)\r\n\(headers)\r\n\(body)"
    }

    private static func get(_ target: String) -> String {
        "GET \(target) HTTP/1.1\r\nHost: localhost\r\n\r\n"
    }

    /// Requests and their expected statuses. Status 0 means that the connection closes without a
    /// response.
    static let requests: [(request: String, status: Int)] = [
        // JSON.
        (post(""), 400), (post("{"), 400), (post("[]"), 400), (post("nul"), 400),
        (post(#"{"topic":"a"} x"#), 400), (post(#"{"topic":"a","topic":"b"}"#), 400),
        (post(#"{"topic":"a","qos":1.5}"#), 400), (post(#"{"topic":"a","qos":"1"}"#), 400),
        (post(#"{"topic":"a","unknown":1}"#), 400), (post(#"{"topic":null}"#), 400),
        (post(#"{"topic":"\ud800"}"#), 400), (post("{\"topic\":\"a\u{1}\"}"), 400),
        (post(#"{"topic":"a","payload":"x","payloadBase64":"eA=="}"#), 400),
        (post(#"{"topic":"a","payloadBase64":"e"}"#), 400),
        (post(#"{"topic":"a","userProperties":[{"name":"a"}]}"#), 400),
        (post(String(repeating: "[", count: 1_000)), 400),
        (post(#"{"topic":"a","messageExpiryInterval":-1}"#), 400),
        (post(#"{"topic":"a","messageExpiryInterval":4294967296}"#), 400),
        // Well-formed requests that the broker rejects.
        (post(#"{"topic":"a\u0000b"}"#), 422), (post(#"{"topic":""}"#), 422),
        (post(#"{"topic":"a/#"}"#), 422), (post(#"{"topic":"a","responseTopic":"b/+"}"#), 422),
        (post(#"{"topic":"a","payloadFormatIndicator":1,"payloadBase64":"/w=="}"#), 422),
        // Paths.
        (get("/x"), 404), (get("/api/v1/../../healthz"), 404), (get("/api/v1/"), 404),
        (get("/api/v1/sessions/"), 404), (get("/api/v1/sessions/a/b"), 404),
        (get("/healthz/"), 404), (get("//healthz"), 404), (get("/api/v1/sessions/%"), 400),
        (get("/api/v1/sessions/%zz"), 400), (get("/api/v1/sessions/%FF"), 400),
        (get("/api/v1/sessions?x=1"), 400), (get("/api/v1/sessions?limit=1&limit=2"), 400),
        (get("/api/v1/sessions?tenant=../x"), 400), (get("/api/v1/sessions?limit=99999"), 400),
        (get("/api/v1/sessions?cursor=AAAA_w"), 400),
        (get("/api/v1/sessions?cursor=__8"), 400),
        (get("/api/v1/retained/" + String(repeating: "a", count: 9_000)), 414),
        // Methods and heads.
        ("PUT /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n", 405),
        ("DELETE /api/v1/sessions HTTP/1.1\r\nHost: localhost\r\n\r\n", 405),
        ("BREW /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n", 400),
        ("POST /api/v1/publish HTTP/1.1\r\nHost: localhost\r\nContent-Length: 2\r\n\r\n{}", 415),
        (
            "POST /api/v1/publish HTTP/1.1\r\nHost: localhost\r\nContent-Type: text/plain\r\n"
                + "Content-Length: 2\r\n\r\n{}", 415
        ),
        (post("{}", "Content-Length: 3\r\n"), 400),
        ("\u{0}\u{1}\u{2}\r\n\r\n", 400), ("GET /healthz\r\n\r\n", 400),
        (
            "GET /healthz HTTP/1.1\r\nHost: localhost\r\nX: "
                + String(repeating: "a", count: 20_000) + "\r\n\r\n", 431
        ),
        (
            "GET /healthz HTTP/1.1\r\nHost: localhost\r\n"
                + (0..<200).map { "X-\($0): 1\r\n" }.joined() + "\r\n", 431
        ),
        // Bodies.
        (
            "POST /api/v1/publish HTTP/1.1\r\nHost: localhost\r\nContent-Length: 99999999\r\n\r\n",
            413
        ),
        (
            "POST /api/v1/publish HTTP/1.1\r\nHost: localhost\r\n"
                + "Transfer-Encoding: chunked\r\n\r\nzz\r\n", 400
        ),
    ]

    @Test("[attack 37] each bad request gets the expected status, and the port keeps serving")
    func requests() throws {
        let rig = try AdminRig()
        for (request, status) in Self.requests {
            let connection = HTTPConnection(port: rig.httpPort)
            connection.send(request)
            let reply = connection.reply()
            #expect(reply?.status ?? 0 == status, "\(request.prefix(120)): \(reply?.text ?? "")")
            if let reply, status >= 400, reply.headers["content-type"] != nil {
                #expect(reply.headers["content-type"] == "application/problem+json")
            }
        }
        #expect(rig.request("GET", "/healthz")?.status == 200)
        #expect(rig.state.openCount == 0)
        #expect(rig.node.adminGateway.openCount == 0)
    }

    @Test("an endless body is rejected at the size limit")
    func endlessBody() throws {
        let rig = try AdminRig()
        let connection = HTTPConnection(port: rig.httpPort)
        connection.send(
            "POST /api/v1/publish HTTP/1.1\r\nHost: localhost\r\n"
                + "Content-Type: application/json\r\nTransfer-Encoding: chunked\r\n\r\n")
        let chunk = "4000\r\n" + String(repeating: "a", count: 0x4000) + "\r\n"
        for _ in 0..<16 { connection.send(chunk) }
        #expect(connection.reply()?.status == 413)
        #expect(connection.isEnded())
        #expect(rig.state.openCount == 0)
    }

    @Test("an incomplete head or body times out and affects only its own connection")
    func slow() throws {
        let rig = try AdminRig { options in
            options.headTime = .milliseconds(100)
            options.silenceTime = .milliseconds(100)
        }
        let head = HTTPConnection(port: rig.httpPort)
        head.send("GET /healthz HTTP/1.1\r\nHost: loc")
        let body = HTTPConnection(port: rig.httpPort)
        body.send(
            "POST /api/v1/publish HTTP/1.1\r\nHost: localhost\r\n"
                + "Content-Type: application/json\r\nContent-Length: 50\r\n\r\n{")
        // This request may itself hit the short timeouts, so retry it.
        #expect(Patience.waits { rig.request("GET", "/healthz")?.status == 200 })
        #expect(head.isEnded())
        #expect(body.isEnded())
        // The handler sees the close shortly after the client does.
        #expect(Patience.waits { rig.state.openCount == 0 })
    }

    @Test("silent connections above the limit do not keep a health check out")
    func manyConnections() throws {
        var limits = RequestLimits()
        limits.loanBytesMax = 0
        let rig = try AdminRig(requestLimits: limits) {
            $0.reservedConnections = 32
            $0.evictionSilence = .milliseconds(200)
        }
        var silent = (0..<200).map { _ in HTTPConnection(port: rig.httpPort) }
        #expect(rig.request("GET", "/healthz")?.status == 200)
        #expect(silent[0].isEnded() && rig.state.evictedConnectionCount >= 200 + 1 - 32)
        silent.removeAll()
        #expect(rig.request("GET", "/healthz")?.status == 200)
    }

    @Test(
        "a long accept queue does not wait for a silence for each reserve",
        arguments: [false, true])
    func expendable(isUsed: Bool) throws {
        var limits = RequestLimits()
        limits.loanBytesMax = 0
        let rig = try AdminRig(requestLimits: limits) {
            $0.reservedConnections = 4
            $0.evictionSilence = .seconds(2)
            $0.headTime = .seconds(3_600)
        }
        let held = (0..<200).map { _ in HTTPConnection(port: rig.httpPort) }
        for connection in held where isUsed {
            connection.send("GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n")
        }
        #expect(rig.request("GET", "/healthz")?.status == 200)
        withExtendedLifetime(held) {}
    }

    @Test("without room in the table, a response tells its client to close")
    func fullTable() throws {
        var limits = RequestLimits()
        limits.descriptorRoom = { 4 }
        let rig = try AdminRig(requestLimits: limits) { $0.idleTime = .seconds(3_600) }
        let pool = (0..<4).map { _ in HTTPConnection(port: rig.httpPort) }
        let closes = pool.map { connection in
            connection.send("GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n")
            return connection.reply()?.headers["connection"] == "close"
        }
        #expect(closes == [false, false, true, true] && rig.state.evictedConnectionCount == 0)
    }

    @Test("connections that are all opened before their first requests are all served")
    func burst() throws {
        let rig = try AdminRig {
            $0.reservedConnections = 4
            $0.headTime = .seconds(3_600)
            $0.idleTime = .seconds(3_600)
        }
        let opened = (0..<50).map { _ in HTTPConnection(port: rig.httpPort) }
        for connection in opened.reversed() {
            connection.send("GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n")
            #expect(connection.reply() != nil)
        }
    }

    @Test("silent connections give their descriptors back when clients need them")
    func loanReturned() throws {
        let (room, lent) = (Guarded(100), Guarded(0))
        var limits = RequestLimits()
        limits.descriptorRoom = { room.withLock { $0 } }
        limits.reportRecallableDescriptors = { count in lent.withLock { $0 = count } }
        let rig = try AdminRig(requestLimits: limits) {
            $0.reservedConnections = 4
            $0.evictionSilence = .milliseconds(1)
            $0.headTime = .seconds(3_600)
        }
        let silent = (0..<50).map { _ in HTTPConnection(port: rig.httpPort) }
        #expect(Patience.waits { lent.withLock { $0 } == 50 })
        for (left, kept) in [(40, 20), (0, 0)] {
            room.withLock { $0 = left }
            #expect(Patience.waits { rig.state.evictedConnectionCount == 50 - kept - 3 })
            #expect(lent.withLock { $0 } == kept)
        }
        withExtendedLifetime(silent) {}
    }

    @Test("new connections with long incomplete heads count towards the limit")
    func longHeads() throws {
        let rig = try AdminRig {
            $0.reservedConnections = 4
            $0.evictionSilence = .milliseconds(200)
        }
        let opened = (0..<10).map { _ in HTTPConnection(port: rig.httpPort) }
        for connection in opened { connection.send("GET /" + String(repeating: "a", count: 9_000)) }
        #expect(Patience.waits { rig.state.evictedConnectionCount >= 6 })
        withExtendedLifetime(opened) {}
    }

    @Test("random bytes and damaged requests never stop the port", arguments: Seed.series(3))
    func random(seed: Seed) throws {
        let rig = try AdminRig { $0.headTime = .milliseconds(100) }
        var random = seed.random()
        for _ in 0..<40 {
            let (request, _) = Self.requests[random.below(Self.requests.count)]
            var bytes = Array(request.utf8)
            for _ in 0..<4 { bytes[random.below(bytes.count)] = UInt8(random.below(256)) }
            let connection = HTTPConnection(port: rig.httpPort)
            connection.send(bytes)
        }
        // This request may itself hit the short timeout, so retry it.
        #expect(Patience.waits { rig.request("GET", "/healthz")?.status == 200 })
    }
}
