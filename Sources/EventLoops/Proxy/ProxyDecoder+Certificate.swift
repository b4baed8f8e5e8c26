import Base

/// What a PROXY header says about the certificate of a client whose TLS ends at the proxy.
package enum ProxyCertificate: Equatable, Sendable {
    case absent
    /// The name is not empty.
    case verified(commonName: String)
    /// The client presented a certificate that must not identify it. The text gives the reason.
    case unusable(String)
}

/// Reads the SSL TLV of a version 2 header.
///
/// ```
///   0x20 | length(2) | flags | verification result(4) | TLVs, of which 0x22 is the common name
/// ```
extension ProxyDecoder {
    private static let sslType: UInt8 = 0x20
    private static let commonNameType: UInt8 = 0x22
    private static let usesTLSFlag: UInt8 = 0x01
    /// A certificate was presented on this connection, or earlier in its resumed TLS session.
    private static let certificateFlags: UInt8 = 0x02 | 0x04
    private static let malformed = ProxyCertificate.unusable("the SSL field is malformed")

    /// `header` is exactly the bytes that `decode` has consumed.
    package static func certificate(in header: RawSpan) -> ProxyCertificate {
        guard var reader = values(of: header) else { return .absent }
        do throws(ByteShortage) {
            let fields = try find(sslType, header, &reader)
            guard let field = fields.first else { return .absent }
            guard fields.count == 1 else { return malformed }
            return try certificate(ssl: header.extracting(field))
        } catch {
            return malformed
        }
    }

    private static func certificate(ssl: RawSpan) throws(ByteShortage) -> ProxyCertificate {
        var reader = ByteReader(offset: 0, end: ssl.byteCount)
        let flags = try reader.readUInt8(ssl)
        let result = try reader.readUInt32(ssl)
        let names = try find(commonNameType, ssl, &reader)
        // The result is also 0 if there was no certificate to verify.
        guard flags & usesTLSFlag != 0, flags & certificateFlags != 0 else { return .absent }
        guard names.count <= 1 else { return malformed }
        let bytes = ssl.extracting(names.first ?? 0..<0).array
        guard result == 0 else {
            let name = PeerCertificate.shortened(String(decoding: bytes, as: UTF8.self))
            return .unusable(
                "the proxy could not verify the certificate CN=\(name): error \(result)")
        }
        guard !bytes.isEmpty else {
            return .unusable(
                "the certificate has no common name, or the proxy does not send it; with HAProxy, "
                    + "use send-proxy-v2-ssl-cn")
        }
        guard !bytes.contains(0), let name = String(validating: bytes, as: UTF8.self) else {
            return .unusable("the certificate's common name is not UTF-8 text")
        }
        return .verified(commonName: name)
    }

    /// Reads all remaining TLVs, and returns the values of one type.
    private static func find(
        _ wanted: UInt8, _ bytes: RawSpan, _ reader: inout ByteReader
    ) throws(ByteShortage) -> [Range<Int>] {
        var found: [Range<Int>] = []
        while !reader.isAtEnd {
            let type = try reader.readUInt8(bytes)
            let value = try reader.takeLengthPrefixed16(bytes)
            if type == wanted { found.append(value.range) }
        }
        return found
    }
}
