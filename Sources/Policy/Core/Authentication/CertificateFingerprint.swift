import Base

/// The SHA-256 of a certificate.
package struct CertificateFingerprint: Hashable, Sendable, CustomStringConvertible {
    /// For error messages.
    package static let form =
        "a SHA-256 of 64 hexadecimal digits, as from 'openssl x509 -noout -fingerprint -sha256'"

    static let byteCount = 32

    package let bytes: [UInt8]

    package init?(bytes: [UInt8]) {
        guard bytes.count == Self.byteCount else { return nil }
        self.bytes = bytes
    }

    /// Accepts either case, colons, and the label `sha256 Fingerprint=` of `openssl`.
    package init?(_ text: String) {
        let label = "sha256 fingerprint="
        let digits = text.trimmed.lowercased().trimmingPrefix(label).filter { $0 != ":" }
        let values = digits.compactMap { $0.isASCII ? $0.hexDigitValue : nil }
        guard values.count == digits.count, values.count.isMultiple(of: 2) else { return nil }
        self.init(
            bytes: stride(from: 0, to: values.count, by: 2).map {
                UInt8(values[$0] << 4 | values[$0 + 1])
            })
    }

    /// Every fingerprint under which a certificate in DER can be presented, and so be banned.
    package static func all(of der: [UInt8]) -> [CertificateFingerprint] {
        CertificateFingerprints.all(of: der).compactMap(CertificateFingerprint.init(bytes:))
    }

    /// In lower-case digits, without colons.
    package var description: String { String(hexEncoding: bytes) }
}
