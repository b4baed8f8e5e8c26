import Base
import COpenSSL

/// The certificate that a peer has proved it owns, for use in authentication. It is a copy that
/// does not depend on the connection.
package struct PeerCertificate: Equatable, Sendable {
    /// The whole certificate in DER.
    package let der: [UInt8]
    /// SHA-256 of `der`, in lower-case hexadecimal digits.
    package let fingerprint: String
    /// The last common name of the subject; nil if there is none or it holds a null character.
    package let commonName: String?
    /// Differs from `commonName` only if the subject has several.
    package let firstCommonName: String?
    /// The subject's last organization and organizational unit, with the same rules as
    /// `commonName`.
    package let organization: String?
    package let organizationalUnit: String?
    /// The subject in RFC 2253 format, for example `CN=sensor 7,O=Example`.
    package let subject: String
    package let issuer: String
    /// Serial number in lower-case hexadecimal digits.
    package let serial: String
    /// The end of its validity, in seconds since 1970.
    package let expiresAtSeconds: UInt64
    /// Subject alternative names, by kind. Names with null characters are left out.
    package let dnsNames: [String]
    package let emails: [String]
    package let uris: [String]
    package let addresses: [IPAddress]
    /// The names of all four kinds, in the certificate's order. An unusable name is empty, so that
    /// a later one does not take its place.
    package let alternativeNames: [String]

    /// The maximum length of one part of `label`, in Unicode scalars.
    private static let labelPartMax = 128

    /// Returns nil if OpenSSL cannot encode the verified certificate, which means that memory ran
    /// out.
    init?(_ certificate: OpaquePointer) {
        guard let der = Self.der(of: certificate) else { return nil }
        self.der = der
        fingerprint = String(hexEncoding: Digest.sha256(der))
        let subjectName = X509_get_subject_name(certificate)
        commonName = Self.field(NID_commonName, of: subjectName)
        firstCommonName = Self.field(NID_commonName, of: subjectName, isFirst: true)
        organization = Self.field(NID_organizationName, of: subjectName)
        organizationalUnit = Self.field(NID_organizationalUnitName, of: subjectName)
        subject = Self.text(subjectName)
        issuer = Self.text(X509_get_issuer_name(certificate))
        serial = Self.serial(certificate)
        expiresAtSeconds = (WallTime(X509_get0_notAfter(certificate))?.milliseconds ?? 0) / 1_000
        let names = AlternativeNames(certificate)
        dnsNames = names.dns
        emails = names.emails
        uris = names.uris
        addresses = names.addresses
        alternativeNames = names.ordered
    }

    /// Identifies the certificate in the log. Its owner chose the text, so the log must escape it.
    var label: String {
        let name = subject.isEmpty ? alternativeNames.first ?? "" : subject
        return "subject \(Self.shortened(name)); issuer \(Self.shortened(issuer)); "
            + "serial \(Self.shortened(serial))"
    }

    static func shortened(_ text: String) -> String {
        guard text.unicodeScalars.count > labelPartMax else { return text }
        return String(text.unicodeScalars.prefix(labelPartMax)) + "..."
    }

    static func der(of certificate: OpaquePointer) -> [UInt8]? {
        [UInt8](encodedBy: { i2d_X509(certificate, $0) })
    }

    private static func serial(_ certificate: OpaquePointer) -> String {
        guard let number = ASN1_INTEGER_to_BN(X509_get0_serialNumber(certificate), nil) else {
            return ""
        }
        defer { BN_free(number) }
        guard let text = BN_bn2hex(number) else { return "" }
        defer { CRYPTO_free(text, nil, 0) }
        return String(cString: text).lowercased()
    }

    /// A name in RFC 2253 format.
    static func text(_ name: OpaquePointer?) -> String {
        guard let memory = BIO_new(BIO_s_mem()) else { return "" }
        defer { BIO_free(memory) }
        guard X509_NAME_print_ex(memory, name, 0, apus_tls_name_form()) >= 0 else { return "" }
        var bytes: UnsafeMutablePointer<CChar>?
        let count = apus_tls_memory_contents(memory, &bytes)
        return String(decoding: UnsafeRawBufferPointer(start: bytes, count: count), as: UTF8.self)
    }

    private static func field(_ kind: Int32, of subject: OpaquePointer?, isFirst: Bool = false)
        -> String?
    {
        var index: Int32 = -1
        while index < 0 || !isFirst {
            let next = X509_NAME_get_index_by_NID(subject, kind, index)
            if next < 0 { break }
            index = next
        }
        guard index >= 0, let entry = X509_NAME_get_entry(subject, index) else { return nil }
        var bytes: UnsafeMutablePointer<UInt8>?
        let count = ASN1_STRING_to_UTF8(&bytes, X509_NAME_ENTRY_get_data(entry))
        guard count >= 0, let bytes else { return nil }
        defer { CRYPTO_free(bytes, nil, 0) }
        let name = UnsafeBufferPointer(start: bytes, count: Int(count))
        return name.contains(0) ? nil : String(validating: name, as: UTF8.self)
    }
}

/// The subject alternative names of a certificate.
struct AlternativeNames {
    var dns: [String] = []
    var emails: [String] = []
    var uris: [String] = []
    var addresses: [IPAddress] = []
    var ordered: [String] = []

    init(_ certificate: OpaquePointer) {
        guard let names = apus_tls_alternative_names(certificate) else { return }
        defer { GENERAL_NAMES_free(names) }
        for index in 0..<apus_tls_name_count(names) {
            var start: UnsafePointer<UInt8>?
            var count: Int32 = 0
            let type = apus_tls_name(names, index, &start, &count)
            add(type, Array(UnsafeBufferPointer(start: start, count: Int(count))))
        }
    }

    private mutating func add(_ type: Int32, _ bytes: [UInt8]) {
        // These are IA5 strings. An embedded null character is a spoofing attempt.
        let text = bytes.contains(0) ? nil : String(validating: bytes, as: UTF8.self)
        switch type {
        case GEN_DNS: text.map { dns.append($0) }
        case GEN_EMAIL: text.map { emails.append($0) }
        case GEN_URI: text.map { uris.append($0) }
        case GEN_IPADD: Self.address(bytes).map { addresses.append($0) }
        default: return
        }
        ordered.append((type == GEN_IPADD ? Self.address(bytes)?.description : text) ?? "")
    }

    private static func address(_ bytes: [UInt8]) -> IPAddress? {
        func number(_ part: ArraySlice<UInt8>) -> UInt64 { part.reduce(0) { $0 << 8 | UInt64($1) } }
        switch bytes.count {
        case 4: return IPAddress(v4: UInt32(number(bytes[...])))
        case 16: return IPAddress(high: number(bytes[..<8]), low: number(bytes[8...]))
        default: return nil
        }
    }
}
