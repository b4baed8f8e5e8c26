import Base
import FoundationEssentials

/// Decodes a JSON Web Key Set (RFC 7517). Entries that cannot verify signatures are skipped, as the
/// RFC asks; so are shared secrets, which a published set must not hold.
enum WebKeySet {
    /// The maximum number of entries. A token without a key ID is tried against each.
    static let keysMax = 256

    private struct Document: Decodable {
        var keys: [Entry]
    }

    private struct Entry: Decodable {
        var key: TokenKey?

        init(from decoder: any Decoder) { key = try? Fields(from: decoder).key() }
    }

    private struct Fields: Decodable {
        var kty: String
        var kid, use, alg, crv, n, e, x, y: String?
        var operations: [String]?

        enum CodingKeys: String, CodingKey {
            case kty, kid, use, alg, crv, n, e, x, y
            case operations = "key_ops"
        }

        func key() -> TokenKey? {
            guard use == nil || use == "sig", operations?.contains("verify") ?? true, let publicKey
            else { return nil }
            let key = TokenKey(.publicKey(publicKey), id: kid, algorithm: alg)
            return key.algorithms.isEmpty ? nil : key
        }

        private var publicKey: PublicKey? {
            func bytes(_ text: String?) -> [UInt8] {
                Base64.decodeLeniently((text ?? "").utf8) ?? []
            }
            if kty == "RSA" { return .rsa(modulus: bytes(n), exponent: bytes(e)) }
            if kty == "OKP", crv == "Ed25519" { return .ed25519(bytes(x)) }
            guard kty == "EC", let curve = crv.flatMap(PublicKey.Curve.init) else { return nil }
            return .ecdsa(curve, x: bytes(x), y: bytes(y))
        }
    }

    /// Decodes a single JSON Web Key.
    static func key(in json: [UInt8]) -> TokenKey? {
        try? JSONDecoder().decode(Entry.self, from: Data(json)).key
    }

    /// Returns nil if the bytes are not a key set of at most `keysMax` entries.
    static func keys(in json: [UInt8]) -> [TokenKey]? {
        guard let document = try? JSONDecoder().decode(Document.self, from: Data(json)),
            document.keys.count <= keysMax
        else { return nil }
        return document.keys.compactMap(\.key)
    }
}
