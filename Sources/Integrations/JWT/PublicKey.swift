import Base
import COpenSSL

/// A public key of a type and strength that tokens may use. OpenSSL does all the cryptography.
// The key is never changed, and OpenSSL lets several threads read one.
final class PublicKey: @unchecked Sendable {
    enum Kind: Equatable {
        case rsa
        case ecdsa(Curve)
        case ed25519
    }

    /// The raw values are the names in a JSON Web Key.
    enum Curve: String, CaseIterable {
        case p256 = "P-256"
        case p384 = "P-384"
        case p521 = "P-521"

        /// The length of a coordinate, and of each half of a signature.
        var byteCount: Int {
            switch self {
            case .p256: 32
            case .p384: 48
            case .p521: 66
            }
        }
    }

    /// A shorter modulus is too weak, and a longer one makes verification slow.
    private static let modulusBits: ClosedRange<Int32> = 2_048...16_384
    /// Anyone can sign for the exponent 1, and a long exponent makes verification slow.
    private static let exponentBits: ClosedRange<Int32> = 2...33
    /// RFC 8032, 5.1.5.
    private static let ed25519KeyBytes = 32
    /// RFC 7468, section 2.
    private static let pemLineLength = 64

    let kind: Kind
    let handle: OpaquePointer

    private init?(_ kind: Kind, owning handle: OpaquePointer?) {
        ERR_clear_error()
        guard let handle else { return nil }
        self.kind = kind
        self.handle = handle
    }

    deinit { EVP_PKEY_free(handle) }

    // MARK: From numbers

    static func rsa(modulus: [UInt8], exponent: [UInt8]) -> PublicKey? {
        let numbers = [modulus, exponent].map { (bytes: [UInt8]) in
            BN_bin2bn(bytes, Int32(clamping: bytes.count), nil)
        }
        defer { for number in numbers { BN_free(number) } }
        guard numbers.allSatisfy({ $0 != nil && BN_is_odd($0) == 1 }),
            modulusBits.contains(BN_num_bits(numbers[0])),
            exponentBits.contains(BN_num_bits(numbers[1]))
        else { return nil }
        let handle = build("RSA") {
            OSSL_PARAM_BLD_push_BN($0, name("n"), numbers[0]) == 1
                && OSSL_PARAM_BLD_push_BN($0, name("e"), numbers[1]) == 1
        }
        return PublicKey(.rsa, owning: handle)
    }

    /// The coordinates are big-endian numbers of any length. OpenSSL refuses a point that is not on
    /// the curve.
    static func ecdsa(_ curve: Curve, x: [UInt8], y: [UInt8]) -> PublicKey? {
        var encoded: [UInt8] = [0x04]
        for coordinate in [x, y] {
            let digits = coordinate.drop { $0 == 0 }
            guard digits.count <= curve.byteCount else { return nil }
            encoded += [UInt8](repeating: 0, count: curve.byteCount - digits.count)
            encoded += digits
        }
        let handle = encoded.withUnsafeBytes { point in
            curve.rawValue.withCString { group in
                build("EC") {
                    OSSL_PARAM_BLD_push_utf8_string($0, name("group"), group, 0) == 1
                        && OSSL_PARAM_BLD_push_octet_string(
                            $0, name("pub"), point.baseAddress, point.count) == 1
                }
            }
        }
        return PublicKey(.ecdsa(curve), owning: handle)
    }

    static func ed25519(_ bytes: [UInt8]) -> PublicKey? {
        PublicKey(
            .ed25519, owning: EVP_PKEY_new_raw_public_key(NID_ED25519, nil, bytes, bytes.count))
    }

    /// The builder keeps the pointers that `push` gives it until this function returns.
    private static func build(_ type: String, push: (OpaquePointer) -> Bool) -> OpaquePointer? {
        guard let builder = OSSL_PARAM_BLD_new() else { return nil }
        defer { OSSL_PARAM_BLD_free(builder) }
        guard push(builder), let parameters = OSSL_PARAM_BLD_to_param(builder) else { return nil }
        defer { OSSL_PARAM_free(parameters) }
        guard let context = EVP_PKEY_CTX_new_from_name(nil, type, nil) else { return nil }
        defer { EVP_PKEY_CTX_free(context) }
        var key: OpaquePointer?
        guard EVP_PKEY_fromdata_init(context) == 1,
            EVP_PKEY_fromdata(context, &key, apus_public_key_selection, parameters) == 1
        else { return nil }
        return key
    }

    private static func name(_ text: StaticString) -> UnsafePointer<CChar> {
        UnsafeRawPointer(text.utf8Start).assumingMemoryBound(to: CChar.self)
    }

    // MARK: From DER

    /// Reads a SubjectPublicKeyInfo, a PKCS #1 key or a certificate. The key is built again from
    /// its numbers, so that it passes the same checks and has one encoding.
    static func decode(der: [UInt8]) -> PublicKey? {
        defer { ERR_clear_error() }
        guard let key = parse(der) else { return nil }
        defer { EVP_PKEY_free(key) }
        if EVP_PKEY_is_a(key, "RSA") == 1 || EVP_PKEY_is_a(key, "RSA-PSS") == 1 {
            return rsa(modulus: number("n", of: key), exponent: number("e", of: key))
        }
        if EVP_PKEY_is_a(key, "ED25519") == 1 {
            var bytes = [UInt8](repeating: 0, count: ed25519KeyBytes)
            var count = bytes.count
            return EVP_PKEY_get_raw_public_key(key, &bytes, &count) == 1 ? ed25519(bytes) : nil
        }
        var group = [CChar](repeating: 0, count: 64)
        guard EVP_PKEY_get_group_name(key, &group, group.count, nil) == 1,
            let nistName = EC_curve_nid2nist(OBJ_sn2nid(group)),
            let curve = Curve(rawValue: String(cString: nistName))
        else { return nil }
        return ecdsa(curve, x: number("qx", of: key), y: number("qy", of: key))
    }

    private static func parse(_ der: [UInt8]) -> OpaquePointer? {
        let parsers: [(inout UnsafePointer<UInt8>?) -> OpaquePointer?] = [
            { d2i_PUBKEY(nil, &$0, der.count) },
            { d2i_PublicKey(NID_rsaEncryption, nil, &$0, der.count) },
            { cursor in
                guard let certificate = d2i_X509(nil, &cursor, der.count) else { return nil }
                defer { X509_free(certificate) }
                return X509_get_pubkey(certificate)
            },
        ]
        return der.withUnsafeBufferPointer { bytes in
            for parser in parsers where !bytes.isEmpty {
                var cursor = bytes.baseAddress
                if let key = parser(&cursor) { return key }
            }
            return nil
        }
    }

    /// A parameter of a key in big-endian order; empty if the key lacks it.
    private static func number(_ name: String, of key: OpaquePointer) -> [UInt8] {
        var value: OpaquePointer?
        defer { BN_free(value) }
        guard EVP_PKEY_get_bn_param(key, name, &value) == 1 else { return [] }
        var bytes = [UInt8](repeating: 0, count: Int(BN_num_bits(value) + 7) / 8)
        BN_bn2binpad(value, &bytes, Int32(bytes.count))
        return bytes
    }

    /// The SubjectPublicKeyInfo as PEM, without a final line break.
    var pem: [UInt8] {
        let text = Base64.encode(Self.encode { i2d_PUBKEY(handle, $0) })
        let lines = stride(from: 0, to: text.count, by: Self.pemLineLength).flatMap {
            text[$0...].prefix(Self.pemLineLength) + [0x0A]
        }
        return Array("-----BEGIN PUBLIC KEY-----\n".utf8) + lines + "-----END PUBLIC KEY-----".utf8
    }

    /// Runs one of OpenSSL's `i2d` functions. The result is empty if it fails.
    static func encode(
        _ write: (UnsafeMutablePointer<UnsafeMutablePointer<UInt8>?>?) -> Int32
    ) -> [UInt8] {
        let size = Int(write(nil))
        guard size > 0 else { return [] }
        return [UInt8](unsafeUninitializedCapacity: size) { buffer, count in
            var cursor = buffer.baseAddress
            count = max(Int(write(&cursor)), 0)
        }
    }
}
