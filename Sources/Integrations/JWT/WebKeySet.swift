import Base
import FoundationEssentials

/// A JSON Web Key Set (RFC 7517). Entries that cannot verify signatures are skipped, as the RFC
/// asks; so are shared secrets, which a published set must not hold.
///
/// Issuers bend the RFC, so an empty `use`, `alg` or `key_ops` counts as absent, and a coordinate
/// may have any number of leading zeros.
struct WebKeySet {
    /// The maximum number of entries. A token without a key ID is tried against each.
    static let keysMax = 256

    private(set) var keys: [TokenKey] = []
    /// A line for the log about each skipped entry, except those that are meant for encryption.
    private(set) var warnings: [String] = []

    private struct Document: Decodable {
        var keys: [Entry]
    }

    private struct Entry: Decodable {
        var fields: Fields?

        init(from decoder: any Decoder) { fields = try? Fields(from: decoder) }
    }

    private struct Problem: Error {
        let text: String
    }

    private struct Fields: Decodable {
        var kty: String
        var kid, use, alg, crv, n, e, x, y: String?
        var operations: [String]?

        enum CodingKeys: String, CodingKey {
            case kty, kid, use, alg, crv, n, e, x, y
            case operations = "key_ops"
        }

        var isForEncryption: Bool {
            use == "enc"
                || ["RSA-OAEP", "RSA1_5", "ECDH-ES"].contains { (alg ?? "").hasPrefix($0) }
                || (operations ?? []).contains { ["encrypt", "wrapKey", "deriveKey"].contains($0) }
        }

        func key() throws(Problem) -> TokenKey {
            guard ["", "sig"].contains(use ?? "") else {
                throw Problem(text: "its use is not 'sig'")
            }
            if let operations, !operations.isEmpty, !operations.contains("verify") {
                throw Problem(text: "its key_ops lack 'verify'")
            }
            let key = TokenKey(
                .publicKey(try publicKey()), id: kid, algorithm: alg == "" ? nil : alg)
            guard !key.algorithms.isEmpty else {
                throw Problem(text: "its alg is not supported for its type")
            }
            return key
        }

        private func publicKey() throws(Problem) -> PublicKey {
            func bytes(_ text: String?) -> [UInt8] {
                Base64.decodeLeniently((text ?? "").utf8) ?? []
            }
            if kty == "RSA" {
                if let key = PublicKey.rsa(modulus: bytes(n), exponent: bytes(e)) { return key }
                throw Problem(text: "its n and e are not an RSA key of 2048 to 16384 bits")
            }
            if kty == "OKP", crv == "Ed25519" {
                if let key = PublicKey.ed25519(bytes(x)) { return key }
                throw Problem(text: "its x is not an Ed25519 key")
            }
            guard kty == "EC", let curve = crv.flatMap(PublicKey.Curve.init) else {
                throw Problem(text: "its type is not RSA, P-256, P-384, P-521 or Ed25519")
            }
            if let key = PublicKey.ecdsa(curve, x: bytes(x), y: bytes(y)) { return key }
            throw Problem(text: "its x and y are not a point on \(curve.rawValue)")
        }
    }

    /// Returns nil if the bytes are not a key set of at most `keysMax` entries.
    init?(_ json: [UInt8]) {
        guard let document = try? JSONDecoder().decode(Document.self, from: Data(json)),
            document.keys.count <= Self.keysMax
        else { return nil }
        for (index, entry) in document.keys.enumerated() {
            add(entry.fields, number: index + 1)
        }
    }

    private mutating func add(_ fields: Fields?, number: Int) {
        guard let fields else {
            return warnings.append("skipped key \(number): it is not a JSON Web Key")
        }
        do throws(Problem) {
            keys.append(try fields.key())
        } catch {
            if fields.isForEncryption { return }
            let name = fields.kid.map { "'\($0.prefix(64))'" } ?? "\(number)"
            warnings.append("skipped key \(name): \(error.text)")
        }
    }

    /// Decodes a single JSON Web Key.
    static func key(in json: [UInt8]) -> TokenKey? {
        try? JSONDecoder().decode(Fields.self, from: Data(json)).key()
    }
}
