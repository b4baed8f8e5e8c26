import JWTKit
import Policy

/// Reads the secret and the public keys of `authentication.jwt`.
enum TokenKeyFiles {
    static let secretBytesMin = 32

    static func read(_ options: JWTConfiguration) throws(PolicyFileError) -> [TokenKey] {
        var keys = options.secretFile.isEmpty ? [] : [try secret(options.secretFile)]
        for path in options.publicKeyFiles { keys += try publicKeys(path) }
        return keys
    }

    private static func secret(_ path: String) throws(PolicyFileError) -> TokenKey {
        let bytes = try ExternalAccessLoader.secret(in: path)
        // Anyone who knows a public key could sign tokens if it served as the secret.
        if bytes.contains("-----BEGIN".utf8) || WebKeySet.keys(in: bytes) != nil {
            throw PolicyFileError(
                path: path, problem: "holds a key or certificate, not a shared secret",
                remedy: "list public keys in authentication.jwt.publicKeyFiles")
        }
        guard bytes.count >= secretBytesMin else {
            throw PolicyFileError(
                path: path,
                problem:
                    "the secret has \(bytes.count) bytes, and needs at least \(secretBytesMin)",
                remedy: "create one with: openssl rand -hex 32")
        }
        return TokenKey(.secret(bytes))
    }

    private static func publicKeys(_ path: String) throws(PolicyFileError) -> [TokenKey] {
        let bytes = try PolicyFiles.bytes(path)
        let text = String(decoding: bytes.filter { $0 != 0x0D }, as: UTF8.self)
        if text.contains("PRIVATE KEY-----") {
            throw PolicyFileError(
                path: path, problem: "holds a private key",
                remedy: "extract the public key with: openssl pkey -pubout -in FILE")
        }
        let blocks = text.split(separator: "-----BEGIN", omittingEmptySubsequences: false)
            .dropFirst().map(block)
        let keys = WebKeySet.keys(in: bytes) ?? blocks.compactMap(material).map { TokenKey($0) }
        guard !keys.isEmpty, keys.count >= blocks.count else {
            throw PolicyFileError(
                path: path, problem: "is not a supported public key in PEM format or a key set",
                remedy: "use RSA with at least 2048 bits, P-256, P-384, P-521 or Ed25519")
        }
        return keys
    }

    /// Restores a PEM block from the text after its `-----BEGIN`, without what follows its end.
    private static func block(_ rest: Substring) -> String {
        let lines = rest.split(separator: "\n").map { String($0).trimmed }
        let end = lines.firstIndex { $0.hasPrefix("-----END") } ?? lines.count
        return "-----BEGIN " + lines.prefix(end + 1).joined(separator: "\n")
    }

    private static func material(_ pem: String) -> TokenKey.Material? {
        let parsers: [() throws -> TokenKey.Material] = [
            { try .rsa(.init(pem: pem)) }, { try .rsa(.init(certificatePEM: pem)) },
            { try .p256(.init(pem: pem)) }, { try .p256(.init(certificate: pem)) },
            { try .p384(.init(pem: pem)) }, { try .p384(.init(certificate: pem)) },
            { try .p521(.init(pem: pem)) }, { try .p521(.init(certificate: pem)) },
            { try .ed25519(.init(pem: pem)) },
        ]
        return parsers.lazy.compactMap { try? $0() }.first
    }
}
