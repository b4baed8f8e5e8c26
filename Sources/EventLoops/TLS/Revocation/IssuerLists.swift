import COpenSSL

/// The CRLs of one CA, and the rules by which they judge the certificates that it has issued.
struct IssuerLists: Sendable {
    var all: [RevocationList] = []

    /// Whether any list names the certificate, whatever the list's dates and scope. Only a newer
    /// delta can take an entry back.
    func revoke(_ certificate: OpaquePointer) -> Bool {
        let serial = X509_get0_serialNumber(certificate)
        return all.contains { list in
            list.entry(for: serial) == .revoked
                && !all.contains { delta in
                    delta.follows(list) && delta.entry(for: serial) == .released
                        && all.contains(where: delta.completes)
                }
        }
    }

    /// OpenSSL's error code unless a current full list covers the certificate. Unless a list
    /// `isRequired`, it is an error only if all covering lists are out of date.
    func coverageError(of certificate: OpaquePointer, isRequired: Bool, checksTime: Bool) -> Int32?
    {
        let full = all.filter { !$0.isDelta }
        guard !full.isEmpty else { return isRequired ? X509_V_ERR_UNABLE_TO_GET_CRL : nil }
        let named = RevocationScope.points(of: certificate)
        let covering = full.filter { $0.scope.covers(certificate, named: named) }
        guard let first = covering.first else {
            return isRequired ? X509_V_ERR_DIFFERENT_CRL_SCOPE : nil
        }
        return !checksTime || covering.contains { $0.dateError == nil } ? nil : first.dateError
    }
}
