/// Decides a client's tenant, or refuses the login.
///
/// The first of these that names a tenant decides: the configured certificate field, a token or
/// callback, a `tenant/` prefix of the user name, the listener, `fallback`. A client gets `default`
/// only if no configured source is missing. An unusable value leads to `fallback` or is refused.
///
/// `weight(of:for:)` is the table of what each source counts for with each method.
package struct TenantRule: Equatable, Sendable {
    /// The certificate field that holds the tenant name.
    package enum CertificateField: String, CaseIterable, Sendable {
        case none
        case organization
        case organizationalUnit
        /// The SHA-256 of the nearest CA that `map` has.
        case authority
    }

    /// How a login was verified.
    package enum Method: CaseIterable, Sendable {
        case anonymous
        /// The password of a user in the file or the store.
        case password
        case certificate
        case token
        case service
        /// A query that finds the user within a tenant.
        case database
        /// A query that does not see the tenant.
        case databaseOfOneTenant
    }

    /// What names a tenant besides the operator's listener and fallback, and besides a token or a
    /// service, which always decide.
    private enum Source {
        case certificateField
        case prefix
    }

    private enum Weight {
        case decides
        /// The login is refused unless the source names the tenant that the operator chose.
        case mustAgree(problem: String, option: String)
        case ignored
    }

    package var fromUsername = true
    /// Whether the operator has said that the login service verifies a `tenant/` prefix.
    package var serviceVerifiesPrefix = false
    package var fromCertificate = CertificateField.none
    package var map = TenantMap()
    package var fallback: TenantName?
    /// Whether a login is refused if nothing names its tenant.
    package var isRequired = false
    /// Whether a prefix that is not a tenant name is unusable. Otherwise it is part of the user.
    package var checksPrefix = false

    package init() {}

    private func weight(of source: Source, for method: Method, _ request: AuthenticationRequest)
        -> Weight
    {
        switch (source, method) {
        // A listener may trust a CA that belongs to its tenant, and that can write any name.
        case (.certificateField, _), (.prefix, .certificate):
            request.listenerTenant == nil ? .decides : Self.bound(to: request.listener)
        // The password belongs to the whole name.
        case (.prefix, .password), (.prefix, .database): .decides
        // A service may have compared only the user and the password.
        case (.prefix, .service): serviceVerifiesPrefix ? .decides : Self.unverifiedByService
        // An unverified name must not take the place of a certificate.
        case (.prefix, .anonymous): fromCertificate == .none ? .decides : Self.uncertified
        case (.prefix, .token), (.prefix, .databaseOfOneTenant): .ignored
        }
    }

    private static func bound(to listener: String) -> Weight {
        .mustAgree(
            problem: "a certificate cannot leave the tenant of its listener; if that is only "
                + "meant as a default, set tenancy.fallback instead",
            option: "listeners.\(listener).tenant")
    }

    private static let unverifiedByService = Weight.mustAgree(
        problem: "the login service did not name a tenant; let it answer with 'tenant', or set "
            + "tenancy.fromUsername to true if it verifies the prefix, or to false if the slash "
            + "is part of the user", option: "authentication.http.tenantField")
    private static let uncertified = Weight.mustAgree(
        problem: "the client has no certificate of the tenant in its user name",
        option: certificateOption)

    /// False if `refusal(of:)` accepts every login except those by certificate.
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
        if canRefuse, let choice = try? choose(.password, username: username, request) {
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
        let method: Method =
            switch login.method {
            case .anonymous: .anonymous
            case .certificate: .certificate
            case .password, .storedPassword, .external: .password
            }
        var expected: TenantName
        do {
            expected = try choose(method, username: login.name, request).tenant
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
        _ method: Method, stating stated: StatedTenant = .unstated, username: String,
        _ request: AuthenticationRequest
    ) throws(AuthenticationRefusal) -> Choice {
        let certified = try weighed(.certificateField, for: method, request) {
            () throws(AuthenticationRefusal) in try certifiedTenant(request)
        }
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
        case .unstated: break
        }
        if let certified { return certified }
        let prefixed = try weighed(.prefix, for: method, request) {
            () throws(AuthenticationRefusal) in try prefix(of: username).map { ($0, nil) }
        }
        if let prefixed { return prefixed }
        if fromCertificate != .none {
            return try substitute(
                request, "the client has no certificate to name its tenant", Self.certificateOption)
        }
        guard isRequired else { return (operatorTenant(request), nil) }
        return try substitute(request, "the login names no tenant", "tenancy.required")
    }

    private func operatorTenant(_ request: AuthenticationRequest) -> TenantName {
        request.listenerTenant ?? fallback ?? .standard
    }

    /// Applies the table to what `read` finds in a source. Nil leaves the choice to later sources.
    private func weighed(
        _ source: Source, for method: Method, _ request: AuthenticationRequest,
        read: () throws(AuthenticationRefusal) -> Choice?
    ) throws(AuthenticationRefusal) -> Choice? {
        switch weight(of: source, for: method, request) {
        case .ignored: return nil
        case .decides: return try read()
        case .mustAgree(let problem, let option):
            guard let named = try read() else { return nil }
            let own = operatorTenant(request)
            // A prefix that merely agrees does not satisfy `tenancy.required`.
            if named.tenant == own { return source == .prefix ? nil : named }
            let subject = source == .prefix ? "the user name" : "the client certificate"
            let shown = CredentialMask.apply(toRefusedName: named.tenant.text)
            throw Self.refusal(
                "\(subject) names the tenant '\(shown)' instead of '\(own)', and \(problem)",
                option)
        }
    }

    /// Whether the request has a certificate with a value in the configured field.
    package func hasCertifiedValue(_ request: AuthenticationRequest) -> Bool {
        certifiedText(request)?.isEmpty == false
    }

    private static let certificateOption = "tenancy.fromCertificate"

    /// Nil if the client has no certificate, or if tenants do not come from certificates.
    private func certifiedTenant(
        _ request: AuthenticationRequest
    ) throws(AuthenticationRefusal) -> Choice? {
        guard let text = certifiedText(request) else { return nil }
        let source = "the client certificate's \(fromCertificate.rawValue)"
        guard text.isEmpty else { return try resolve(text, source, Self.certificateOption) }
        return try substitute(
            request, "\(source) is missing, so the login has no tenant", Self.certificateOption)
    }

    private func certifiedText(_ request: AuthenticationRequest) -> String? {
        switch fromCertificate {
        case .none: nil
        case .organization: request.certificate?.organization
        case .organizationalUnit: request.certificate?.organizationalUnit
        case .authority: request.certificate.map(mappedAuthority)
        }
    }

    /// Without a mapped CA, the result is the issuing one, so that the refusal names it.
    private func mappedAuthority(of certificate: PeerCertificate) -> String {
        let chain = certificate.authorities.map { String(hexEncoding: $0) }
        return chain.first { map.tenant(for: ExactName($0)) != nil } ?? chain.first ?? ""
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

    /// Empty if the certificate lacks the field.
    package func user(in certificate: PeerCertificate) -> String {
        switch self {
        case .commonName: certificate.commonName
        case .firstCommonName: certificate.firstCommonName ?? certificate.commonName
        case .alternativeName: certificate.alternativeNames.first ?? ""
        }
    }
}
