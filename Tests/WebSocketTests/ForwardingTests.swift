import Base
import Testing
import WebSocket

@Suite("Proxies, origins and paths of an upgrade")
struct ForwardingTests {
    private func decode(
        _ fields: [String], path: String = "/mqtt", _ options: UpgradeOptions = UpgradeOptions()
    ) -> UpgradeResult {
        let lines =
            [
                "GET \(path) HTTP/1.1", "Host: broker.example:8083", "Upgrade: websocket",
                "Connection: Upgrade", "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==",
                "Sec-WebSocket-Version: 13", "Sec-WebSocket-Protocol: mqtt",
            ] + fields
        var decoder = UpgradeDecoder()
        let bytes = Array((lines.joined(separator: "\r\n") + "\r\n\r\n").utf8)
        return bytes.withRawSpan { decoder.decode($0, options) }
    }

    private func accepted(_ result: UpgradeResult) -> UpgradeRequest? {
        guard case .complete(let request) = result else { return nil }
        return request
    }

    @Test("/ is served by default, and an explicit path is the only one")
    func paths() {
        #expect(accepted(decode([], path: "/")) != nil)
        #expect(accepted(decode([], path: "/?token=1")) != nil)
        #expect(decode([], path: "/", UpgradeOptions(path: "/mqtt")) == .refused(.pathNotFound))
    }

    @Test("the path * serves every path")
    func anyPath() {
        #expect(decode([], path: "/ws") == .refused(.pathNotFound))
        #expect(accepted(decode([], path: "/ws", UpgradeOptions(path: "*"))) != nil)
    }

    @Test("a request with a 20 KB cookie is accepted")
    func largeCookie() {
        #expect(accepted(decode(["Cookie: a=" + String(repeating: "b", count: 20_000)])) != nil)
    }

    @Test(
        "the client is the last X-Forwarded-For entry that is not a trusted proxy",
        arguments: [
            ("203.0.113.9", "203.0.113.9"), ("127.0.0.1, 203.0.113.9", "203.0.113.9"),
            ("203.0.113.9, 10.0.0.2", "203.0.113.9"), ("203.0.113.9:4711", "203.0.113.9"),
            ("[2001:db8::1]:443", "2001:db8::1"), ("2001:db8::1", "2001:db8::1"),
            ("127.0.0.1, unknown", ""),
        ])
    func client(field: String, expected: String) throws {
        let request = try #require(accepted(decode(["x-forwarded-for: " + field])))
        let trusted = try #require(IPNetwork("10.0.0.0/8"))
        #expect(request.forwarding.client(trusting: [trusted]) == IPAddress(expected))
    }

    @Test(
        "every origin except a loopback host is foreign",
        arguments: [
            ("http://localhost:3000", false), ("http://127.0.0.1:8083", false),
            ("http://[::1]", false), ("https://other.example", true), ("null", true),
            ("http://localhost.other.example", true), ("http://broker.example:8083", true),
        ])
    func foreignOrigin(origin: String, isForeign: Bool) {
        #expect(accepted(decode(["Origin: " + origin]))?.hasForeignOrigin == isForeign)
    }

    @Test("an origin allowlist admits Paho clients but no unlisted browser page")
    func paho() {
        let options = UpgradeOptions(origins: ["https://app.example"])
        let own = "Origin: https://broker.example:8083"
        #expect(accepted(decode([own], options)) != nil)
        #expect(decode([own, "User-Agent: Mozilla/5.0"], options) == .refused(.originNotAllowed))
        #expect(decode(["Origin: https://broker.example"], options) == .refused(.originNotAllowed))
        #expect(
            accepted(decode(["Origin: https://app.example"], options))?.hasForeignOrigin == false)
    }
}
