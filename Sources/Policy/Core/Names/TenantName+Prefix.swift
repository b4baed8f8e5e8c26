extension TenantName {
    /// Splits `tenant/user` at the first slash, even if a combining character follows it. Returns
    /// nil if there is no slash, or if the text before it is not a tenant name.
    package static func split(_ login: String) -> (tenant: TenantName, user: String)? {
        let bytes = login.utf8
        guard let slash = bytes.firstIndex(of: UInt8(ascii: "/")),
            let tenant = TenantName(String(decoding: bytes[..<slash], as: UTF8.self))
        else { return nil }
        return (tenant, String(decoding: bytes[bytes.index(after: slash)...], as: UTF8.self))
    }
}
