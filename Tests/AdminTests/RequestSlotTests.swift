import Admin
import Base
import Policy
import TestKit
import Testing

@Suite("Division of the HTTP API", .serialized, .ownThreads)
struct RequestSlotTests {
    /// Each key is the same as its name.
    private func rig(
        loanBytesMax: Int = RequestLimits().loanBytesMax,
        _ change: (inout AdminOptions) -> Void = { _ in }
    ) throws -> AdminRig {
        let lines = [
            APIKeyTable.line(name: "root", key: "root"),
            APIKeyTable.line(name: "watch", key: "watch", role: .viewer),
            APIKeyTable.line(name: "acme", key: "acme", role: .admin, tenant: TenantName("acme")),
            APIKeyTable.line(name: "zeta", key: "zeta", role: .admin, tenant: TenantName("zeta")),
        ]
        let text = lines.compactMap { $0 }.joined(separator: "\n")
        var limits = RequestLimits()
        limits.loanBytesMax = loanBytesMax
        return try AdminRig(
            keys: APIKeyTable(Array(text.utf8), path: "keys"), requestLimits: limits, change: change
        )
    }

    private static let message = #"{"topic": "a"}"#

    /// Starts publishes whose bodies do not arrive.
    private func hold(_ count: Int, key: String, _ rig: AdminRig) -> [HTTPConnection] {
        let before = rig.state.openCount
        let connections = (0..<count).map { _ in HTTPConnection(port: rig.httpPort) }
        for connection in connections {
            connection.send(
                "POST /api/v1/publish HTTP/1.1\r\nHost: localhost\r\nX-API-Key: \(key)\r\n"
                    + "Content-Type: application/json\r\n"
                    + "Content-Length: \(Self.message.utf8.count)\r\n\r\n")
        }
        #expect(Patience.waits { rig.state.openCount == before + count })
        return connections
    }

    private func status(_ path: String, key: String, json: String? = nil, _ rig: AdminRig) -> Int? {
        rig.request(json == nil ? "GET" : "POST", path, json: json, headers: ["X-API-Key: \(key)"])?
            .status
    }

    @Test("publishes that hang take only their owner's slots", arguments: ["acme", "root"])
    func slots(key: String) throws {
        let rig = try rig()
        var held = hold(AdminLimits.sharedRequestsMax / 2, key: key, rig)
        #expect(status("/api/v1/publish", key: key, json: Self.message, rig) == 503)
        #expect(status("/api/v1/publish", key: "zeta", json: Self.message, rig) == 200)
        #expect(status("/metrics", key: "watch", rig) == 200)
        #expect(status("/api/v1/whoami", key: "root", rig) == 200)
        held.removeAll()
        #expect(Patience.waits { rig.state.openCount == 0 })
        #expect(status("/api/v1/publish", key: key, json: Self.message, rig) == 200)
    }

    @Test("a burst beyond the slots waits its turn, and keeps no other caller out")
    func burst() throws {
        let rig = try rig {
            $0.reservedConnections = 70
            $0.slotSilenceTime = Patience.span
        }
        let held = hold(AdminLimits.sharedRequestsMax / 2, key: "acme", rig)
        let burst = (0..<100).map { _ in HTTPConnection(port: rig.httpPort) }
        for connection in burst {
            connection.send(
                "GET /api/v1/whoami HTTP/1.1\r\nHost: localhost\r\nX-API-Key: acme\r\n\r\n")
        }
        #expect(Patience.waits { rig.state.requestCount == held.count + burst.count })
        #expect(status("/api/v1/whoami", key: "zeta", rig) == 200)
        held[0].endSending()
        #expect(burst.allSatisfy { $0.reply()?.status == 200 })
    }

    @Test("when the reserve is used up, a silent connection is closed, and no busy one")
    func connections() throws {
        let rig = try rig(loanBytesMax: 0) {
            $0.reservedConnections = 3
            $0.evictionSilence = .milliseconds(200)
            $0.headTime = .seconds(3_600)
        }
        let busy = hold(1, key: "acme", rig)[0]
        let silent = (0..<2).map { _ in HTTPConnection(port: rig.httpPort) }
        #expect(status("/readyz", key: "", rig) != nil)
        #expect(silent[0].isEnded())
        busy.send(Self.message)
        #expect(busy.reply()?.status == 200)
    }
}
