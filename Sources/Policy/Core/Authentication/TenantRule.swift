/// Derives a client's tenant and user when its authenticator does not supply them.
///
/// The tenant is taken from the first of these that applies: the configured certificate field, a
/// `tenant/` prefix of the user name, the listener's tenant, `default`. A prefix that is not a
/// valid tenant name remains part of the user name.
package struct TenantRule: Equatable, Sendable {
    /// The certificate field that holds the tenant name.
    package enum CertificateField: String, CaseIterable, Sendable {
        case none
        case organization
        case organizationalUnit
    }

    package var fromUsername = true
    package var fromCertificate = CertificateField.none

    package init() {}

    /// Returns the tenant and user of a client that authenticated as `username`.
    package func principal(
        _ username: String, _ request: AuthenticationRequest, isSuperuser: Bool = false,
        method: Login.Method = .anonymous
    ) -> Principal {
        var user = username
        var tenant = request.listenerTenant ?? .standard
        if fromUsername, let slash = username.firstIndex(of: "/"),
            let named = TenantName(username[..<slash])
        {
            tenant = named
            user = String(username[username.index(after: slash)...])
        }
        if let certificate = request.certificate, let named = tenantName(of: certificate) {
            tenant = named
        }
        var principal = Principal(tenant: tenant, user: user, isSuperuser: isSuperuser)
        principal.login = Login(name: username, method: method)
        return principal
    }

    private func tenantName(of certificate: PeerCertificate) -> TenantName? {
        switch fromCertificate {
        case .none: nil
        case .organization: TenantName(certificate.organization)
        case .organizationalUnit: TenantName(certificate.organizationalUnit)
        }
    }
}

/// The certificate field that holds the user name.
package enum CertificateUserField: String, CaseIterable, Sendable {
    case commonName
    case alternativeName
}
