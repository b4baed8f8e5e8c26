import Admin
import Base
import EventLoops
import TestKit
import Testing

@Suite("Connections of the HTTP port", .serialized, .ownThreads)
struct ConnectionTests {
    private static func get(_ target: String, _ fields: String = "") -> String {
        "GET \(target) HTTP/1.1\r\nHost: localhost\r\n\(fields)\r\n"
    }

    private static func publishHead(_ fields: String = "") -> String {
        "POST /api/v1/publish HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n"
            + "Content-Length: \(message.utf8.count)\r\n\(fields)\r\n"
    }

    private static let message = #"{"topic": "kept", "qos": 1, "retain": true, "payload": "a"}"#

    @Test("a half-closed connection gets all its responses whole")
    func halfClose() throws {
        let rig = try AdminRig()
        let connection = HTTPConnection(port: rig.httpPort)
        connection.send(String(repeating: Self.get("/api/v1/openapi.json"), count: 20))
        connection.endSending()
        for _ in 0..<20 { #expect(connection.reply()?.body == AdminServer.openAPI) }
        #expect(connection.isEnded())
    }

    @Test("a request behind a refusal does not run")
    func behindRefusal() throws {
        let rig = try AdminRig()
        let connection = HTTPConnection(port: rig.httpPort)
        connection.send(Self.get("/nothing") + Self.publishHead() + Self.message)
        #expect(connection.reply()?.status == 404 && connection.reply() == nil)
        #expect(rig.state.requestCount == 0)
    }

    @Test("a client that expects 100 Continue gets it before a refusal too")
    func continueBeforeRefusal() throws {
        let rig = try AdminRig()
        let connection = HTTPConnection(port: rig.httpPort)
        connection.send(Self.publishHead("Expect: 100-continue\r\nVia: proxy\r\n"))
        #expect(connection.read(12) == Array("HTTP/1.1 100".utf8))
        connection.send(Self.message)
        #expect(connection.read(13) != nil && connection.reply()?.status == 401)
    }

    @Test("a body that ends early is refused, and frees its slot")
    func incompleteBody() throws {
        let rig = try AdminRig()
        let connection = HTTPConnection(port: rig.httpPort)
        connection.send(Self.publishHead() + Self.message.dropLast())
        connection.endSending()
        #expect(connection.reply()?.text.contains("bodyIncomplete") == true)
        #expect(rig.state.openCount == 0)
    }

    @Test("the time of a handler begins at the end of the body")
    func slowBody() throws {
        let rig = try AdminRig { $0.requestTime = .milliseconds(1) }
        let slow = HTTPConnection(port: rig.httpPort)
        slow.send(Self.publishHead())
        #expect(Patience.waits { rig.state.openCount == 1 })
        ThreadPause.wait(for: .milliseconds(600))
        #expect(rig.state.openCount == 1)
        withExtendedLifetime(slow) {}
    }

    @Test("a connection outlives the time of a head, but not that between requests")
    func idle() throws {
        let rig = try AdminRig { $0.headTime = .milliseconds(300) }
        var served: HTTPConnection?
        // A busy machine may let a first request miss the short timeout.
        #expect(Patience.waits { Self.connect(to: rig, &served) })
        #expect(HTTPConnection(port: rig.httpPort).isEnded())
        served?.send(Self.get("/healthz"))
        #expect(served?.reply()?.status == 200)
        let impatient = try AdminRig { $0.idleTime = .milliseconds(1) }
        #expect(Self.connect(to: impatient, &served) && served?.isEnded() == true)
    }

    /// The empty line after the request must not count as the start of another.
    private static func connect(to rig: AdminRig, _ connection: inout HTTPConnection?) -> Bool {
        connection = HTTPConnection(port: rig.httpPort)
        connection?.send(get("/healthz") + "\r\n")
        return connection?.reply()?.status == 200
    }

    @Test("a client that stops reading is disconnected")
    func stalledReader() throws {
        let rig = try AdminRig { $0.silenceTime = .milliseconds(50) }
        let connection = HTTPConnection(port: rig.httpPort)
        connection.send(String(repeating: Self.get("/api/v1/openapi.json"), count: 500))
        #expect(Patience.waits { connection.failsToSend() })
        #expect(rig.state.requestCount < 500)
    }

    @Test("responses have a date, the console redirects, and a raw target is explained")
    func details() throws {
        let rig = try AdminRig()
        let redirect = try #require(rig.request("GET", "/console/"))
        #expect(redirect.status == 301 && redirect.headers["location"] == "../console")
        #expect(redirect.headers["date"]?.hasSuffix(" GMT") == true)
        #expect(rig.request("GET", "/api/v1/retained/tür")?.text.contains("percent-encode") == true)
    }
}
