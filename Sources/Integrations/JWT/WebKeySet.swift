import FoundationEssentials
import JWTKit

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

        func key() throws -> TokenKey? {
            guard use == nil || use == "sig", operations?.contains("verify") ?? true else {
                return nil
            }
            let point = (x: x ?? "", y: y ?? "")
            let material: TokenKey.Material
            switch (kty, crv) {
            case ("RSA", _): material = try .rsa(.init(modulus: n ?? "", exponent: e ?? ""))
            case ("EC", "P-256"): material = try .p256(.init(parameters: point))
            case ("EC", "P-384"): material = try .p384(.init(parameters: point))
            case ("EC", "P-521"): material = try .p521(.init(parameters: point))
            case ("OKP", "Ed25519"): material = try .ed25519(.init(x: point.x, curve: .ed25519))
            default: return nil  // foreign enum: the key types of RFC 7518
            }
            let key = TokenKey(material, id: kid, algorithm: alg)
            return key.algorithms.isEmpty ? nil : key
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
