import Base
import COpenSSL

/// The signature of a token and the bytes that it covers (RFC 7515 and RFC 7518).
///
/// The caller must have checked that the key's type allows the algorithm.
struct TokenSignature {
    private let algorithm: String
    private let signed: [UInt8]
    private let signature: [UInt8]

    init?(_ token: [UInt8], algorithm: String) {
        guard !token.contains(0x0A), let period = token.lastIndex(of: UInt8(ascii: ".")),
            let signature = Base64.decodeLeniently(token[(period + 1)...])
        else { return nil }
        self.algorithm = algorithm
        self.signature = signature
        signed = Array(token[..<period])
    }

    private var digest: OpaquePointer? {
        if algorithm.hasSuffix("512") { return EVP_sha512() }
        return algorithm.hasSuffix("384") ? EVP_sha384() : EVP_sha256()
    }

    func isValid(secret: [UInt8]) -> Bool {
        var expected = [UInt8](repeating: 0, count: Int(EVP_MD_get_size(digest)))
        let result = HMAC(digest, secret, Int32(secret.count), signed, signed.count, &expected, nil)
        return result != nil && ConstantTime.equals(expected, signature)
    }

    func isValid(_ key: PublicKey) -> Bool {
        // A failure must not remain in the thread's error queue, which TLS reads too.
        defer { ERR_clear_error() }
        switch key.kind {
        case .rsa:
            return signature.count == EVP_PKEY_get_size(key.handle)
                && verify(signature, key, digest)
        case .ecdsa(let curve):
            return signature.count == 2 * curve.byteCount && verify(ecdsaAsDER, key, digest)
        case .ed25519: return verify(signature, key, nil)
        }
    }

    private func verify(_ encoded: [UInt8], _ key: PublicKey, _ digest: OpaquePointer?) -> Bool {
        guard let context = EVP_MD_CTX_new() else { return false }
        defer { withExtendedLifetime(key) { EVP_MD_CTX_free(context) } }
        var options: OpaquePointer?
        guard EVP_DigestVerifyInit(context, &options, digest, nil, key.handle) == 1 else {
            return false
        }
        if algorithm.hasPrefix("PS") {
            guard EVP_PKEY_CTX_set_rsa_padding(options, RSA_PKCS1_PSS_PADDING) > 0,
                EVP_PKEY_CTX_set_rsa_pss_saltlen(options, RSA_PSS_SALTLEN_DIGEST) > 0
            else { return false }
        }
        return EVP_DigestVerify(context, encoded, encoded.count, signed, signed.count) == 1
    }

    /// A token has the two numbers of an ECDSA signature side by side, but OpenSSL reads only DER.
    private var ecdsaAsDER: [UInt8] {
        let half = signature.count / 2
        let numbers = [signature[..<half], signature[half...]].map {
            BN_bin2bn(Array($0), Int32(half), nil)
        }
        let pair = ECDSA_SIG_new()
        defer { ECDSA_SIG_free(pair) }
        guard pair != nil, ECDSA_SIG_set0(pair, numbers[0], numbers[1]) == 1 else {
            for number in numbers { BN_free(number) }
            return []
        }
        return PublicKey.encode { i2d_ECDSA_SIG(pair, $0) }
    }
}
