import Base
import Policy
import Testing

@Suite("The HTTP port behind a proxy", .serialized, .ownThreads)
struct HTTPProxyTests {
    private static let metrics = "GET /metrics HTTP/1.1\r\nHost: localhost\r\n\r\n"
    private static let ready = "GET /readyz HTTP/1.1\r\nHost: broker.example.org\r\n\r\n"
    private static let line = "PROXY TCP4 203.0.113.9 10.0.0.1 50000 8091\r\n"

    private func reply(_ rig: AdminRig, _ parts: [UInt8]...) -> HTTPReply? {
        let connection = HTTPConnection(port: rig.httpPort)
        for part in parts { connection.send(part) }
        return connection.reply()
    }

    private func rig(trusting networks: String..., proxyProtocol: Bool = false) throws -> AdminRig {
        try AdminRig { options in
            options.trustedNetworks = networks.compactMap { IPNetwork($0) }
            options.proxyProtocol = proxyProtocol
        }
    }

    @Test("a forwarded request is not local, and an untrusted proxy names no client")
    func forwarded() throws {
        let rig = try AdminRig()
        let headers = [
            "X-Forwarded-For: 203.0.113.9", "X-Forwarded-For: 127.0.0.1", "Forwarded: for=_a",
            "x-forwarded-proto: https", "X-Real-IP: 203.0.113.9", "Via: 1.1 proxy",
        ]
        for header in headers {
            let reply = rig.request("POST", "/api/v1/publish", json: "{}", headers: [header])
            #expect(reply?.status == 401, "\(header)")
            #expect(reply?.text.contains("admin.apiKeyFile (client: 127.0.0.1)") == true)
            #expect(rig.request("GET", "/readyz", headers: [header])?.status == 200)
        }
    }

    @Test("a request with nginx's defaults is not local; other HTTP/1.0 requests are")
    func nginx() throws {
        let rig = try AdminRig()
        let head = "GET /metrics HTTP/1.0\r\nHost: 127.0.0.1:8091\r\n"
        #expect(reply(rig, Array((head + "Connection: close\r\n\r\n").utf8))?.status == 401)
        #expect(reply(rig, Array((head + "\r\n").utf8))?.status == 200)
        #expect(rig.request("GET", "/metrics", headers: ["Connection: close"])?.status == 200)
    }

    @Test("the client address is the last forwarded address that is not a trusted proxy")
    func clientAddress() throws {
        let lines = Guarded<[String]>([])
        let rig = try AdminRig { options in
            options.trustedNetworks = ["127.0.0.1", "10.0.0.0/8"].compactMap { IPNetwork($0) }
            options.logRefusal = { line in lines.withLock { $0.append(line) } }
        }
        let cases = [
            (["192.0.2.1, 203.0.113.9, 10.0.0.5"], "203.0.113.9"),
            (["192.0.2.1", "[2001:db8::1]:4711"], "2001:db8::1"), (["192.0.2.1, x"], "127.0.0.1"),
        ]
        for (values, client) in cases {
            _ = rig.request("GET", "/metrics", headers: values.map { "X-Forwarded-For: " + $0 })
            #expect(lines.withLock { $0.last }?.contains("GET /metrics from \(client) ") == true)
        }
    }

    @Test("both versions of the PROXY header are read, and such a request is not local")
    func proxyHeader() throws {
        let rig = try rig(trusting: "127.0.0.1", proxyProtocol: true)
        let line = Array(Self.line.utf8)
        let healthCheck = Array("\r\n\r\n\0\r\nQUIT\n".utf8) + [0x20, 0, 0, 0]
        #expect(reply(rig, line + Array(Self.ready.utf8))?.status == 200)
        #expect(reply(rig, healthCheck, Array(Self.ready.utf8))?.status == 200)
        let refused = reply(rig, Array(line[..<9]), Array(line[9...]), Array(Self.metrics.utf8))
        #expect(refused?.status == 401 && refused?.text.contains("203.0.113.9") == true)
        #expect(reply(rig, healthCheck, Array(Self.metrics.utf8))?.status == 401)
        #expect(reply(rig, Array(Self.ready.utf8)) == nil)
    }

    @Test("a PROXY header from outside the trusted networks ends the connection")
    func untrustedHeader() throws {
        let rig = try rig(trusting: "10.0.0.0/8", proxyProtocol: true)
        #expect(reply(rig, Array((Self.line + Self.ready).utf8)) == nil)
    }
}
