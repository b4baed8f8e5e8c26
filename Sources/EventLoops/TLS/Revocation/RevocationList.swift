import COpenSSL

/// One certificate revocation list (CRL), full or delta. Immutable, and shared by all loops.
final class RevocationList: @unchecked Sendable {
    /// What a list says about a serial number.
    enum Entry {
        case absent
        case revoked
        /// A delta has the reason `removeFromCRL`.
        case released
    }

    /// A CRL number, which may have 20 bytes. It has no leading zeros.
    struct Number: Comparable {
        let digits: [UInt8]

        static func < (left: Self, right: Self) -> Bool {
            left.digits.count == right.digits.count
                ? left.digits.lexicographicallyPrecedes(right.digits)
                : left.digits.count < right.digits.count
        }
    }

    let path: String
    let scope: RevocationScope
    let number: Number?
    /// The number of the oldest full list that a delta completes. Nil for a full list.
    let base: Number?
    /// The key identifier of the signer. It is only a hint, and may be absent.
    let keyID: [UInt8]?
    private let list: OpaquePointer

    /// The extensions that may be critical.
    private static let understood = [
        NID_issuing_distribution_point, NID_authority_key_identifier, NID_delta_crl, NID_crl_number,
    ]
    /// What `X509_CRL_get0_by_serial` returns for an entry with the reason `removeFromCRL`.
    private static let removal: Int32 = 2

    /// Takes ownership of `list`.
    private init(_ list: OpaquePointer, path: String) {
        self.list = list
        self.path = path
        scope = RevocationScope(of: list)
        number = Self.number(NID_crl_number, of: list)
        base = Self.number(NID_delta_crl, of: list)
        let signer = X509_CRL_get_ext_d2i(list, NID_authority_key_identifier, nil, nil)?
            .assumingMemoryBound(to: AUTHORITY_KEYID.self)
        keyID = Self.bytes(signer?.pointee.keyid)
        AUTHORITY_KEYID_free(signer)
        // The first lookup sorts the entries, which must not happen on a loop.
        if let first = serials.first { _ = entry(for: first) }
    }

    deinit { X509_CRL_free(list) }

    /// Reads all lists of a file. Throws if one of them could be misread.
    static func all(in file: TLSFile) throws(TLSError) -> [RevocationList] {
        let lists = try file.revocationLists().map { RevocationList($0, path: file.path) }
        for list in lists {
            guard let problem = list.unsupported else { continue }
            throw TLSLoader.failure(
                file.path, "the CRL of \(list.issuerText) \(problem), which is not supported",
                "replace it with a complete CRL that the CA itself has signed")
        }
        return lists
    }

    private var unsupported: String? {
        if let problem = scope.unsupported { return problem }
        if X509_CRL_get_ext_by_NID(list, NID_delta_crl, -1) >= 0, base == nil || number == nil {
            return "is a delta without valid CRL numbers"
        }
        for item in OpenSSLStack.elements(of: X509_CRL_get0_extensions(list))
        where X509_EXTENSION_get_critical(item) == 1 && !Self.understood.contains(Self.kind(item)) {
            return "has an unknown critical extension"
        }
        for entry in OpenSSLStack.elements(of: X509_CRL_get_REVOKED(list)) {
            for item in OpenSSLStack.elements(of: X509_REVOKED_get0_extensions(entry)) {
                if Self.kind(item) == NID_certificate_issuer { return "is an indirect CRL" }
                if X509_EXTENSION_get_critical(item) == 1 {
                    return "has an entry with a critical extension"
                }
            }
        }
        return nil
    }

    var isDelta: Bool { base != nil }

    // MARK: Issuer

    var issuerText: String { PeerCertificate.text(X509_CRL_get_issuer(list)) }

    /// Equals `X509_subject_name_hash` of the issuer's certificate.
    var issuerHash: UInt { X509_NAME_hash_ex(X509_CRL_get_issuer(list), nil, nil, nil) }

    /// Hashes the whole list, which takes milliseconds if it is large.
    func isSigned(by issuer: OpaquePointer) -> Bool {
        ERR_set_mark()
        defer { ERR_pop_to_mark() }
        return X509_NAME_cmp(X509_CRL_get_issuer(list), X509_get_subject_name(issuer)) == 0
            && X509_CRL_verify(list, X509_get0_pubkey(issuer)) == 1
    }

    /// Whether the name and the key identifier allow that the certificate's issuer made this list.
    func mayShareIssuer(with certificate: OpaquePointer) -> Bool {
        guard X509_NAME_cmp(X509_CRL_get_issuer(list), X509_get_issuer_name(certificate)) == 0
        else { return false }
        guard let keyID, let other = Self.bytes(X509_get0_authority_key_id(certificate)) else {
            return true
        }
        return keyID == other
    }

    // MARK: Entries

    /// The serial numbers of all entries. They are valid for as long as this object.
    var serials: [UnsafePointer<ASN1_INTEGER>] {
        OpenSSLStack.elements(of: X509_CRL_get_REVOKED(list)).compactMap {
            X509_REVOKED_get0_serialNumber($0)
        }
    }

    /// A binary search.
    func entry(for serial: UnsafePointer<ASN1_INTEGER>?) -> Entry {
        let result = X509_CRL_get0_by_serial(list, nil, serial)
        if result == 0 { return .absent }
        return result == Self.removal && isDelta ? .released : .revoked
    }

    /// Whether this is a full list with `removeFromCRL`, which has no meaning there.
    var hasMisplacedRemoval: Bool {
        !isDelta && serials.contains { X509_CRL_get0_by_serial(list, nil, $0) == Self.removal }
    }

    // MARK: Order and dates

    /// Whether this list has a higher number in the same sequence.
    func follows(_ other: RevocationList) -> Bool {
        guard scope == other.scope, let number, let earlier = other.number else { return false }
        return earlier < number
    }

    /// Whether this is a delta with all changes since the full list `other`.
    func completes(_ other: RevocationList) -> Bool {
        guard let base, !other.isDelta, let number = other.number else { return false }
        return base <= number && follows(other)
    }

    /// Whether this list is in force, and says all that the older list `other` was to say.
    func supersedes(_ other: RevocationList) -> Bool {
        let (own, theirs) = (lastUpdate, other.lastUpdate)
        return scope == other.scope && (!isDelta || other.isDelta)
            && (follows(other) || ASN1_TIME_compare(own, theirs) > 0 && !other.follows(self))
            && dateError != X509_V_ERR_CRL_NOT_YET_VALID
    }

    var lastUpdate: UnsafePointer<ASN1_TIME>? { X509_CRL_get0_lastUpdate(list) }
    var nextUpdate: UnsafePointer<ASN1_TIME>? { X509_CRL_get0_nextUpdate(list) }

    /// OpenSSL's error code if the list is not current.
    var dateError: Int32? {
        if X509_cmp_current_time(lastUpdate) >= 0 {
            return X509_V_ERR_CRL_NOT_YET_VALID
        }
        guard let nextUpdate, X509_cmp_current_time(nextUpdate) <= 0 else { return nil }
        return X509_V_ERR_CRL_HAS_EXPIRED
    }

    // MARK: Decoding

    static func bytes(_ string: UnsafePointer<ASN1_STRING>?) -> [UInt8]? {
        string.map {
            Array(
                UnsafeBufferPointer(
                    start: ASN1_STRING_get0_data($0), count: Int(ASN1_STRING_length($0))))
        }
    }

    private static func kind(_ item: OpaquePointer) -> Int32 {
        OBJ_obj2nid(X509_EXTENSION_get_object(item))
    }

    private static func number(_ kind: Int32, of list: OpaquePointer) -> Number? {
        let integer = X509_CRL_get_ext_d2i(list, kind, nil, nil)?
            .assumingMemoryBound(to: ASN1_INTEGER.self)
        defer { ASN1_INTEGER_free(integer) }
        return bytes(integer).map(Number.init)
    }
}
