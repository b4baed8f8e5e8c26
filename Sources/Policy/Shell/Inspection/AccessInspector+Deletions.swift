extension AccessInspector {
    /// Says who can log in under the name of a stored user once that user is deleted. Until then,
    /// the stored password may have kept the other methods from seeing the name.
    package func warnings(aboutDeleting user: String, in tenant: TenantName) -> [String] {
        var logins = tenant == .standard || !rule.fromUsername ? [user] : []
        if rule.fromUsername { logins.append("\(tenant)/\(user)") }
        let risks = [
            (logins.contains(where: isInPasswordFile), "the password file has this user too"),
            (hasExternalLogins, "a token, a database or a login service can admit this name"),
            (usesCertificateLogins, "a certificate with this name can log in"),
            (isAnonymousOnly, "any anonymous client can now claim this name"),
        ]
        return risks.filter(\.0).map { "\($0.1); to shut the name out, ban the user" }
    }
}
