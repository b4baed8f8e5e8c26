import Base
import JWTKit
import Policy

/// A key that verifies tokens. Its type fixes its algorithms, so a token cannot choose `none`, or
/// have a public key used as an HMAC secret.
struct TokenKey: Sendable {
    enum Material: Sendable {
        case secret([UInt8])
        case rsa(Insecure.RSA.PublicKey)
        case p256(ES256PublicKey)
        case p384(ES384PublicKey)
        case p521(ES512PublicKey)
        case ed25519(EdDSA.PublicKey)

        /// RFC 7518 requires a secret at least as long as the algorithm's hash.
        var algorithms: [String] {
            switch self {
            case .secret(let bytes):
                [256, 384, 512].filter { $0 <= bytes.count * 8 }.map { "HS\($0)" }
            case .rsa: ["RS256", "RS384", "RS512", "PS256", "PS384", "PS512"]
            case .p256: ["ES256"]
            case .p384: ["ES384"]
            case .p521: ["ES512"]
            case .ed25519: ["EdDSA", "Ed25519"]
            }
        }

        var bytes: [UInt8] {
            switch self {
            case .secret(let bytes): bytes
            case .rsa(let key): Array(key.pemRepresentation.utf8)
            case .p256(let key): Array(key.pemRepresentation.utf8)
            case .p384(let key): Array(key.pemRepresentation.utf8)
            case .p521(let key): Array(key.pemRepresentation.utf8)
            case .ed25519(let key): Array(key.pemRepresentation.utf8)
            }
        }
    }

    /// Leaves the claims to `TokenClaims`.
    private struct UnreadPayload: JWTPayload {
        init(from decoder: any Decoder) {}

        func verify(using algorithm: some JWTAlgorithm) {}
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
    func verifies(_ token: [UInt8], _ header: TokenHeader) async -> Bool {
        let digest: DigestAlgorithm =
            header.alg.hasSuffix("512") ? .sha512 : header.alg.hasSuffix("384") ? .sha384 : .sha256
        // A collection falls back to its default key for any header, so give it only this key.
        let keys = JWTKeyCollection()
        switch material {
        case .secret(let bytes): await keys.add(hmac: HMACKey(from: bytes), digestAlgorithm: digest)
        case .rsa(let key) where header.alg.hasPrefix("PS"):
            await keys.add(pss: key, digestAlgorithm: digest)
        case .rsa(let key): await keys.add(rsa: key, digestAlgorithm: digest)
        case .p256(let key): await keys.add(ecdsa: key)
        case .p384(let key): await keys.add(ecdsa: key)
        case .p521(let key): await keys.add(ecdsa: key)
        case .ed25519(let key): await keys.add(eddsa: key)
        }
        return (try? await keys.verify(token, as: UnreadPayload.self)) != nil
    }
}
