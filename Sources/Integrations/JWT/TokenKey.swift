import Base
import Policy

/// A key that verifies tokens. Its type fixes its algorithms, so a token cannot choose `none`, or
/// have a public key used as an HMAC secret.
struct TokenKey: Sendable {
    enum Material: Sendable {
        case secret([UInt8])
        case publicKey(PublicKey)

        /// RFC 7518 requires a secret at least as long as the algorithm's hash.
        var algorithms: [String] {
            switch self {
            case .secret(let bytes):
                [256, 384, 512].filter { $0 <= bytes.count * 8 }.map { "HS\($0)" }
            case .publicKey(let key):
                switch key.kind {
                case .rsa: ["RS256", "RS384", "RS512", "PS256", "PS384", "PS512"]
                case .ecdsa(.p256): ["ES256"]
                case .ecdsa(.p384): ["ES384"]
                case .ecdsa(.p521): ["ES512"]
                case .ed25519: ["EdDSA", "Ed25519"]
                }
            }
        }

        /// These bytes must never change, because stored wills hold their fingerprint.
        var bytes: [UInt8] {
            switch self {
            case .secret(let bytes): bytes
            case .publicKey(let key): key.pem
            }
        }
    }

    private let material: Material
    let id: ExactName?
    /// Equal for equal material.
    let fingerprint: UInt64
    let algorithms: [String]
    /// The `LoginGrant.source` of the clients that this key verifies.
    var source: UInt64

    /// `algorithm` narrows the algorithms of the key's type to one.
    init(_ material: Material, id: String? = nil, algorithm: String? = nil) {
        self.material = material
        self.id = id.map { ExactName($0) }
        algorithms = material.algorithms.filter { algorithm == nil || $0 == algorithm }
        fingerprint = Self.source(of: material.bytes)
        source = fingerprint
    }

    static func source(of bytes: [UInt8]) -> UInt64 {
        Base.Digest.sha256(bytes).prefix(8).reduce(0) { $0 << 8 | UInt64($1) }
    }

    func fits(_ header: TokenHeader) -> Bool {
        algorithms.contains(header.alg) && (id == nil || header.kid == nil || id == header.kid)
    }

    /// Whether this key signed the token. The key must fit the header.
    func verifies(_ token: [UInt8], _ header: TokenHeader) -> Bool {
        guard let signature = TokenSignature(token, algorithm: header.alg) else { return false }
        switch material {
        case .secret(let bytes): return signature.isValid(secret: bytes)
        case .publicKey(let key): return signature.isValid(key)
        }
    }
}
