import Base
import Policy
import Testing

/// Tests/System/EndToEnd/test_api_access.py calls every route with every role.
@Suite("Roles, tenants and audit events", .serialized, .ownThreads)
struct RoleTests {
    /// Each key is the same as its name.
    private func rig() throws -> AdminRig {
        let lines = [
            APIKeyTable.line(name: "root", key: "root"),
            APIKeyTable.line(name: "watch", key: "watch", role: .viewer),
            APIKeyTable.line(name: "app", key: "app", role: .operator, tenant: TenantName("acme")),
        ]
        let text = lines.compactMap { $0 }.joined(separator: "\n")
        return try AdminRig(keys: APIKeyTable(Array(text.utf8), path: "keys"))
    }

    private func call(
        _ rig: AdminRig, _ key: String, _ method: String, _ path: String, _ json: String? = nil
    ) -> HTTPReply? {
        rig.request(method, "/api/v1" + path, json: json, headers: ["X-API-Key: \(key)"])
    }

    @Test("a key without a role is an administrator of the whole cluster")
    func identity() throws {
        let rig = try rig()
        #expect(
            call(rig, "root", "GET", "/whoami")?.text
                == #"{"name":"root","role":"admin","source":"file","tenantFromUsername":true}"#)
        #expect(
            call(rig, "app", "GET", "/whoami")?.text
                == #"{"name":"app","role":"operator","source":"file","tenant":"acme","#
                + #""tenantFromUsername":true}"#)
    }

    @Test("a tenant's key uses its own tenant by default, and no other")
    func tenant() throws {
        let rig = try rig()
        let message = #"{"topic": "a", "qos": 1, "retain": true, "payload": "x"}"#
        #expect(call(rig, "app", "POST", "/publish", message)?.status == 200)
        #expect(call(rig, "app", "GET", "/retained/a")?.status == 200)
        #expect(call(rig, "root", "GET", "/retained/a?tenant=acme")?.status == 200)
        #expect(call(rig, "root", "GET", "/retained/a")?.status == 404)
        let refusal = call(rig, "app", "GET", "/retained/a?tenant=default")
        #expect(refusal?.status == 403 && refusal?.text.contains("tenantForbidden") == true)
    }

    @Test("[event audit] every change and every refused change is reported, and no read is")
    func audit() throws {
        let rig = try rig()
        _ = call(rig, "watch", "GET", "/sessions")
        _ = call(rig, "watch", "DELETE", "/sessions/x")
        _ = call(rig, "app", "POST", "/publish", #"{"topic": "a", "payload": "secret"}"#)
        _ = call(rig, "root", "PUT", "/log-level", #"{"events": "info"}"#)
        let events = rig.process.audited.map { event, tenant in
            "\(event.key) \(event.method) \(event.target) \(event.status) \(event.code) "
                + "\(tenant?.text ?? "-") \(event.detail)"
        }
        #expect(
            events == [
                "watch DELETE /api/v1/sessions/x 403 roleForbidden - ",
                "app POST /api/v1/publish 200  acme topic a",
                "root PUT /api/v1/log-level 200  - level info, events info",
            ])
    }

    @Test("the log folds a flood of publishes, but never a change")
    func folding() {
        var folder = LogFolder()
        func linesWritten(isFoldable: Bool) -> Int {
            var event = AuditEvent(method: "PUT", target: "/", status: 200)
            event.isFoldable = isFoldable
            let record = EventRecord(
                milliseconds: 0, tenant: "", subject: nil, event: .node(.audit(event)))
            return (0..<100).compactMap { _ in folder.receive(record, now: .zero) }.count
        }
        #expect(linesWritten(isFoldable: true) <= LogFolder.linesPerSecond)
        #expect(linesWritten(isFoldable: false) == 100)
    }

    @Test(
        "a key file with a wrong role or tenant is rejected",
        arguments: [":", ":root", ":Admin", ":viewer:", ":viewer:a b", ":viewer:a:b"])
    func badEntries(suffix: String) throws {
        let line = try #require(APIKeyTable.line(name: "ops", key: "key")) + suffix
        #expect(throws: PolicyFileError.self) { try APIKeyTable(Array(line.utf8), path: "keys") }
    }
}
