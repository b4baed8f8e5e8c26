import Policy
import Testing

@Suite("The tenant for each pair of login method and source")
struct TenantRuleTests {
    /// What names the tenant `south`. With a listener of `north`, that names a tenant too.
    enum Source: CaseIterable {
        case nothing, fallback, listener
        case prefix, explicitPrefix, prefixAtListener, prefixBesideCertificates
        case field, fieldAtListener, fieldAtOwnListener
        case answer, answerAtListener
    }

    /// The tenant's first letter for each `Source`, in order. `-` is a refusal, and `.` a pair that
    /// does not exist.
    private static func row(of method: TenantRule.Method) -> String {
        switch method {
        case .anonymous: "dss sss- s-s .."
        case .password: "dss ssss s-s .."
        case .certificate: "dss ss-- s-s .."
        case .token: "dss ddn- s-s ss"
        case .service: "dss -s-- s-s ss"
        case .database: "dss ssss s-s .."
        case .databaseOfOneTenant: "dss ddn- s-s .."
        }
    }

    private func tenant(
        _ method: TenantRule.Method, _ user: String, _ stated: StatedTenant,
        _ request: AuthenticationRequest, _ rule: TenantRule
    ) throws -> TenantName? {
        let local: Login.Method
        switch method {
        case .anonymous: local = .anonymous
        case .password: local = .password(fingerprint: 1)
        case .certificate: local = .certificate
        case .token, .service, .database, .databaseOfOneTenant:
            let grant = try LoginGrant(source: 1, expiry: nil, rules: nil, origin: "")
            return try? grant.principal(user: "7", stated: stated, by: method, request, rule).tenant
        }
        let principal = rule.principal(user, request, method: local)
        return rule.refusal(of: principal, request) == nil ? principal.tenant : nil
    }

    @Test("each pair has its tenant", arguments: TenantRule.Method.allCases, Source.allCases)
    func pair(method: TenantRule.Method, source: Source) throws {
        let (north, south) = (TenantName("north"), TenantName("south"))
        var (rule, request) = (TenantRule(), AuthenticationRequest())
        var (user, stated) = ("7", StatedTenant.unstated)
        if method == .certificate { request.certificate = PeerCertificate() }
        switch source {
        case .nothing: break
        case .fallback: rule.fallback = south
        case .listener: request.listenerTenant = south
        case .prefix, .prefixAtListener: user = "south/7"
        case .explicitPrefix: (user, rule.serviceVerifiesPrefix) = ("south/7", true)
        case .prefixBesideCertificates: (user, rule.fromCertificate) = ("south/7", .organization)
        case .field, .fieldAtListener, .fieldAtOwnListener:
            rule.fromCertificate = .organization
            request.certificate = PeerCertificate()
            request.certificate?.organization = "south"
        case .answer, .answerAtListener: stated = .value("south", source: "the answer")
        }
        if [.prefixAtListener, .fieldAtListener, .answerAtListener].contains(source) {
            request.listenerTenant = north
        }
        if source == .fieldAtOwnListener { request.listenerTenant = south }
        request.username = user
        let cells = Array(Self.row(of: method).filter { $0 != " " })
        let expected = cells[try #require(Source.allCases.firstIndex(of: source))]
        guard expected != "." else { return }
        #expect(try tenant(method, user, stated, request, rule)?.text.first ?? "-" == expected)
    }

    @Test("a prefix that repeats the operator's tenant is admitted, but names no required tenant")
    func agreeingPrefix() throws {
        var (rule, request) = (TenantRule(), AuthenticationRequest())
        request.username = "default/7"
        #expect(try tenant(.service, "default/7", .unstated, request, rule) == .standard)
        rule.isRequired = true
        #expect(try tenant(.service, "default/7", .unstated, request, rule) == nil)
        (request.username, request.listenerTenant) = ("north/7", TenantName("north"))
        for method in [TenantRule.Method.service, .certificate] {
            #expect(try tenant(method, "north/7", .unstated, request, rule)?.text == "north")
        }
    }
}
