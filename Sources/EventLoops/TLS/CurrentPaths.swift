import COpenSSL

/// Chooses among the certificates of a cross-signed CA while OpenSSL builds a chain.
///
/// OpenSSL follows the CA's first certificate whose own dates are valid, even if that leads to an
/// expired root. The first certificate with a current path to its anchor then takes its place. The
/// choice is made for each chain, because a root may expire while the node runs.
struct CurrentPaths {
    /// The index of a store's `ex_data` that OpenSSL leaves to the application.
    private static let fileIndex: Int32 = 0

    private let file: AuthorityFile

    /// The caller keeps `file` alive for as long as its store is used.
    static func prefer(in file: AuthorityFile) {
        guard Set(file.entries.map(\.facts.identity)).count < file.entries.count,
            X509_STORE_set_ex_data(file.store, fileIndex, Unmanaged.passUnretained(file).toOpaque())
                == 1
        else { return }
        X509_STORE_set_get_issuer(file.store) { issuer, verification, certificate in
            let result = X509_STORE_CTX_get1_issuer(issuer, verification, certificate)
            let store = X509_STORE_CTX_get0_store(verification)
            guard result == 1, let issuer, let found = issuer.pointee, let certificate,
                let pointer = X509_STORE_get_ex_data(store, CurrentPaths.fileIndex)
            else { return result }
            let paths = CurrentPaths(file: Unmanaged.fromOpaque(pointer).takeUnretainedValue())
            if let other = paths.replacement(for: found, above: certificate) {
                X509_up_ref(other)
                X509_free(found)
                issuer.pointee = other
            }
            return result
        }
    }

    /// Another certificate of the same CA, if only that one has a current path.
    private func replacement(for issuer: OpaquePointer, above certificate: OpaquePointer)
        -> OpaquePointer?
    {
        let namesakes = file.entries(withSubjectHash: X509_subject_name_hash(issuer))
        guard namesakes.count > 1, let own = namesakes.first(where: { $0.certificate == issuer }),
            own.parent != nil, !hasCurrentPath(own)
        else { return nil }
        return namesakes.first {
            $0.facts.identity == own.facts.identity && hasCurrentPath($0)
                && X509_check_issued($0.certificate, certificate) == X509_V_OK
        }?.certificate
    }

    private func hasCurrentPath(_ entry: AuthorityFile.Entry) -> Bool {
        var visited: Set<AuthorityIdentity> = [entry.facts.identity]
        return hasCurrentPath(entry, &visited)
    }

    /// `visited` ends the search if two CAs have signed each other.
    private func hasCurrentPath(
        _ entry: AuthorityFile.Entry, _ visited: inout Set<AuthorityIdentity>
    ) -> Bool {
        guard X509_cmp_current_time(X509_get0_notBefore(entry.certificate)) <= 0,
            X509_cmp_current_time(X509_get0_notAfter(entry.certificate)) >= 0
        else { return false }
        guard let parent = entry.parent else { return true }
        guard visited.insert(parent).inserted else { return false }
        return file.entries(withSubjectHash: X509_issuer_name_hash(entry.certificate)).contains {
            $0.facts.identity == parent && hasCurrentPath($0, &visited)
        }
    }
}
