/// Decides a client's tenant, or refuses the login.
///
/// The first of these that names a tenant decides: the configured certificate field, a token or
/// callback, a `tenant/` prefix of the user name, the listener, `fallback`. A client gets `default`
/// only if no configured source is missing. An unusable value leads to `fallback` or is refused.
package struct TenantRule: Equatable, Sendable {
    /// The certificate field that holds the tenant name.
    package enum CertificateField: String, CaseIterable, Sendable {
        case none
        case organization
        case organizationalUnit
    }

    package var fromUsername = true
    package var fromCertificate = CertificateField.none
    package var map = TenantMap()
    package var fallback: TenantName?
    /// Whether a login is refused if nothing names its tenant.
    package var isRequired = false
    /// Whether a prefix that is not a tenant name is unusable. Otherwise it is part of the user.
    package var checksPrefix = false

    package init() {}

    /// False if `refusal(of:)` accepts every login.
    package var canRefuse: Bool { fromCertificate != .none || isRequired || checksPrefix }

    /// Returns the tenant and user that a client claims with `username`. The login must also pass
    /// `refusal(of:)`.
    package func principal(
        _ username: String, _ request: AuthenticationRequest, isSuperuser: Bool = false,
        method: Login.Method = .anonymous
    ) -> Principal {
        let prefixed = fromUsername ? TenantName.split(username) : nil
        var tenant = prefixed?.tenant ?? request.listenerTenant ?? fallback ?? .standard
        var login = Login(name: username, method: method, prefixNamesTenant: fromUsername)
        if canRefuse, let choice = try? choose(.asClaimed, username: username, request) {
            (tenant, login.tenantValue) = choice
        }
        // A prefix that a certificate overrules stays in the name: `guest/admin` is not `admin`.
        let user = prefixed.flatMap { $0.tenant == tenant ? $0.user : nil } ?? username
        var principal = Principal(tenant: tenant, user: user, isSuperuser: isSuperuser)
        principal.login = login
        return principal
    }

    /// Returns why an authenticated client must not have the tenant that `principal` gave it.
    package func refusal(
        of principal: Principal, _ request: AuthenticationRequest
    ) -> AuthenticationRefusal? {
        // The tenant of a grant has been checked already.
        guard let login = principal.login, login.grant == nil else { return nil }
        // An unverified name must not take the place of a certificate.
        let isTrusted = login.method != .anonymous || fromCertificate == .none
        var expected: TenantName
        do {
            let stated: StatedTenant = isTrusted ? .asClaimed : .unstated
            expected = try choose(stated, username: login.name, request).tenant
        } catch {
            return error
        }
        // The password of `acme/ann` does not identify `ann` of the certificate's tenant.
        if case .password = login.method, fromUsername {
            expected = TenantName.split(login.name)?.tenant ?? expected
        }
        guard expected != principal.tenant else { return nil }
        return Self.refusal(
            "the client has no certificate of the tenant in its user name", Self.certificateOption)
    }

    /// The tenant for a value of a certificate, a token or a callback; nil if it is refused.
    package func tenant(for value: ExactName) -> TenantName? { map.tenant(for: value) ?? fallback }

    /// A tenant, with the value that `tenant(for:)` turned into it, if any.
    typealias Choice = (tenant: TenantName, value: ExactName?)

    func choose(
        _ stated: StatedTenant, username: String, _ request: AuthenticationRequest
    ) throws(AuthenticationRefusal) -> Choice {
        let certified = try certifiedTenant(request)
        switch stated {
        case .value(let text, let source):
            // A callback may repeat the tenant that it was sent, which is mapped already.
            if let certified, TenantName(text) == certified.tenant,
                map.tenant(for: ExactName(text)) == nil
            {
                return certified
            }
            let choice = try resolve(text, source)
            guard certified == nil || certified?.tenant == choice.tenant else {
                throw .notAuthorized("\(source) and the client certificate name different tenants")
            }
            return certified ?? choice
        case .missing(let source):
            if let certified { return certified }
            return try substitute(request, "\(source) is missing, so the login has no tenant")
        case .asClaimed:
            if certified == nil, let tenant = try prefix(of: username) { return (tenant, nil) }
        case .unstated: break
        }
        if let certified { return certified }
        if fromCertificate != .none {
            return try substitute(
                request, "the client has no certificate to name its tenant", Self.certificateOption)
        }
        guard isRequired else { return (request.listenerTenant ?? fallback ?? .standard, nil) }
        return try substitute(request, "the login names no tenant", "tenancy.required")
    }

    private static let certificateOption = "tenancy.fromCertificate"

    /// Nil if the client has no certificate, or if tenants do not come from certificates.
    private func certifiedTenant(
        _ request: AuthenticationRequest
    ) throws(AuthenticationRefusal) -> Choice? {
        guard let certificate = request.certificate else { return nil }
        let text: String
        switch fromCertificate {
        case .none: return nil
        case .organization: text = certificate.organization
        case .organizationalUnit: text = certificate.organizationalUnit
        }
        let source = "the client certificate's \(fromCertificate.rawValue)"
        guard text.isEmpty else { return try resolve(text, source, Self.certificateOption) }
        return try substitute(
            request, "\(source) is missing, so the login has no tenant", Self.certificateOption)
    }

    private func prefix(of username: String) throws(AuthenticationRefusal) -> TenantName? {
        guard fromUsername else { return nil }
        if let prefixed = TenantName.split(username) { return prefixed.tenant }
        // The slash in a URI such as spiffe://example.org/pump does not end a prefix.
        guard checksPrefix, let slash = username.utf8.firstIndex(of: UInt8(ascii: "/")),
            username.utf8[..<slash].last != UInt8(ascii: ":")
        else { return nil }
        if let fallback { return fallback }
        throw Self.refusal(
            "the user name's part before '/' is not a tenant name", "tenancy.fromUsername")
    }

    private func resolve(
        _ text: String, _ source: String, _ option: String? = nil
    ) throws(AuthenticationRefusal) -> Choice {
        if let tenant = tenant(for: ExactName(text)) { return (tenant, ExactName(text)) }
        let problem =
            map.isEmpty
            ? "a tenant name (1 to 64 letters, digits, '-', '_' and '.'); add it to" : "in"
        let shown = CredentialMask.apply(to: text).excerpt
        throw Self.refusal("\(source) is \(shown), which is not \(problem) tenancy.map", option)
    }

    /// The tenant that the operator named for logins without one.
    private func substitute(
        _ request: AuthenticationRequest, _ problem: String, _ option: String? = nil
    ) throws(AuthenticationRefusal) -> Choice {
        if let tenant = request.listenerTenant { return (tenant, nil) }
        if let fallback { return (fallback, "") }
        throw Self.refusal(
            problem + "; to admit it, set tenancy.fallback or the listener's tenant", option)
    }

    private static func refusal(_ text: String, _ option: String?) -> AuthenticationRefusal {
        var refusal = AuthenticationRefusal.notAuthorized(text)
        refusal.option = option
        return refusal
    }
}

/// The certificate field that holds the user name.
package enum CertificateUserField: String, CaseIterable, Sendable {
    case commonName
    case alternativeName
    /// As in mosquitto. `commonName` takes the last of several.
    case firstCommonName
}
