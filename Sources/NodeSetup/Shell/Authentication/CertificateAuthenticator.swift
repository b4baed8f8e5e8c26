import Policy

/// Uses a field of the client certificate, which TLS has verified, as the user name.
package struct CertificateAuthenticator: Authenticator {
    private let field: CertificateUserField
    private let rule: TenantRule

    package init(field: CertificateUserField, rule: TenantRule) {
        self.field = field
        self.rule = rule
    }

    package func authenticate(
        _ request: AuthenticationRequest, _ completion: @escaping AuthenticationCompletion
    ) -> AuthenticationResult? {
        guard request.method == nil, let certificate = request.certificate else { return .notMine }
        let user = field.user(in: certificate)
        guard !user.isEmpty else { return Self.refused("has no \(field.rawValue)") }
        let principal = rule.principal(user, request, method: .certificate)
        guard !principal.user.isEmpty, !user.utf8.contains(where: { $0 < 0x20 || $0 == 0x7F })
        else { return Self.refused("has no usable user in its \(field.rawValue) \(user.excerpt)") }
        return .accepted(principal)
    }

    private static func refused(_ problem: String) -> AuthenticationResult {
        .refused(
            .notAuthorized("the client certificate " + problem)
                .naming(option: "authentication.certificateUser"))
    }
}
