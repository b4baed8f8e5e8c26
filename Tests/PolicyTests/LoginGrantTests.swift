import Base
import NodeSetup
import Policy
import Testing

@Suite("Rules in a token or a callback's answer")
struct LoginGrantTests {
    private static let allowed = AccessVerdict.allowed(needsDeliveryCheck: false)

    private func judge(
        _ action: AccessAction, grant rules: [String], within table: AccessTable,
        clientID: String = "pump"
    ) throws -> AccessVerdict {
        let grant = try LoginGrant(source: 1, expiry: nil, rules: rules, origin: "token")
        let principal = try grant.principal(
            user: "ann", stated: .unstated, AuthenticationRequest(), TenantRule())
        let client = ClientIdentity(principal, clientID: clientID, peerAddress: "")
        let outer = FileAuthoriser(table).permissions(for: client)
        guard case .compiled(let compiled) = ExternalAccess().restrict(outer, of: client) else {
            return Self.allowed
        }
        return compiled.judge(action, of: client)
    }

    @Test("an action is allowed exactly if the operator's rules and the grant both allow it")
    func intersection() throws {
        let ruleSets = [
            ["default allow"], ["default deny"], ["deny connect", "default allow"],
            ["allow publish,subscribe a/#", "default deny"],
            ["deny publish,subscribe a/%c", "default allow"],
        ]
        let actions: [AccessAction] =
            [.connect]
            + ["a/pump", "a/x", "b"].flatMap {
                [
                    .publish(topic: $0, qos: 1, retain: false), .receive(topic: $0, qos: 1),
                    .subscribe(filter: $0, qos: 1),
                ]
            }
        let client = ClientIdentity(
            Principal(tenant: .standard, user: "ann"), clientID: "pump", peerAddress: "")
        let tables = try ruleSets.map {
            try AccessFileDecoder.decode(Array($0.joined(separator: "\n").utf8), path: "rules")
        }
        for outer in tables {
            for (rules, inner) in zip(ruleSets, tables) {
                for action in actions {
                    let expected = [outer, inner].allSatisfy {
                        FileAuthoriser($0).judge(action, of: client) { _ in } == Self.allowed
                    }
                    let verdict = try judge(action, grant: rules, within: outer)
                    #expect((verdict == Self.allowed) == expected, "\(action) with \(rules)")
                }
            }
        }
    }

    @Test("a wildcard in a client ID does not widen a grant under a mosquitto file")
    func mosquitto() throws {
        let table = try MosquittoAccessDecoder.decode(
            Array("user ann\ntopic #\n".utf8), path: "acl")
        for (clientID, isAllowed) in [("pump", true), ("+", false)] {
            let verdict = try judge(
                .subscribe(filter: "a/pump", qos: 0), grant: ["allow subscribe a/%c"],
                within: table, clientID: clientID)
            #expect((verdict == Self.allowed) == isAllowed)
        }
    }

    @Test("a grant cannot name another tenant than the client certificate")
    func certificate() throws {
        let grant = try LoginGrant(source: 1, expiry: nil, rules: nil, origin: "token")
        var request = AuthenticationRequest()
        request.certificate = PeerCertificate()
        request.certificate?.organization = "acme"
        var rule = TenantRule()
        rule.fromCertificate = .organization
        let tenants = [
            StatedTenant.unstated, .value("acme", source: ""), .value("other", source: ""),
        ].map {
            try? grant.principal(user: "ann", stated: $0, request, rule).tenant.text
        }
        #expect(tenants == ["acme", "acme", nil])
    }
}
