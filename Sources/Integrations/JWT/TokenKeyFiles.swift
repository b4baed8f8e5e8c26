import Base
import NodeSetup
import Policy

/// Reads the secret and the public keys of `authentication.jwt`.
enum TokenKeyFiles {
    static let secretBytesMin = 32

    static func read(_ options: JWTConfiguration, warn: (String) -> Void) throws(PolicyFileError)
        -> [TokenKey]
    {
        var keys = options.secretFile.isEmpty ? [] : try secrets(options, warn: warn)
        for path in options.publicKeyFiles { keys += try publicKeys(path, warn: warn) }
        return keys
    }

    /// An issuer may sign with the file's bytes, or with the line that an editor shows. If these
    /// differ, each is a key.
    private static func secrets(_ options: JWTConfiguration, warn: (String) -> Void)
        throws(PolicyFileError) -> [TokenKey]
    {
        let path = options.secretFile
        let bytes = try PolicyFiles.bytes(path)
        let text = SecretFile.text(bytes)
        try checkIsNoKey(text, path)
        var secrets = SecretFile.readings(bytes)
        if options.secretEncoding == .base64 {
            guard let decoded = Base64.decodeLeniently(text) else {
                throw PolicyFileError(
                    path: path, problem: "is not base64",
                    remedy: "correct it, or remove authentication.jwt.secretEncoding")
            }
            try checkIsNoKey(decoded, path)
            secrets = [decoded]
        }
        let keys = secrets.filter { $0.count >= secretBytesMin }.map { TokenKey(.secret($0)) }
        guard !keys.isEmpty else {
            let count = secrets.last?.count ?? 0
            throw PolicyFileError(
                path: path,
                problem: "the secret has \(count) bytes, and needs at least \(secretBytesMin)",
                remedy: "create one with: openssl rand -hex 32")
        }
        if keys.count < secrets.count, let addition = SecretFile.addition(in: bytes) {
            warn(
                "\(path): \(addition), and its text has fewer than \(secretBytesMin) bytes, so "
                    + "only the file's exact bytes verify tokens")
        }
        return keys
    }

    /// Anyone who knows a public key could sign tokens if it served as the secret.
    private static func checkIsNoKey(_ bytes: [UInt8], _ path: String) throws(PolicyFileError) {
        guard bytes.contains("-----BEGIN".utf8) || keys(in: bytes) != nil else { return }
        throw PolicyFileError(
            path: path, problem: "holds a key or certificate, not a shared secret",
            remedy: "list public keys in authentication.jwt.publicKeyFiles")
    }

    private static func publicKeys(_ path: String, warn: (String) -> Void)
        throws(PolicyFileError) -> [TokenKey]
    {
        let bytes = SecretFile.text(try PolicyFiles.bytes(path))
        if bytes.contains("PRIVATE KEY-----".utf8)
            || (try? ExactJSONParser.object(bytes))?["d"] != nil
        {
            throw PolicyFileError(
                path: path, problem: "holds a private key",
                remedy: "give only the public key; from PEM: openssl pkey -pubout -in FILE")
        }
        for warning in WebKeySet(bytes)?.warnings ?? [] { warn("\(path): \(warning)") }
        guard let keys = keys(in: bytes), !keys.isEmpty else {
            throw PolicyFileError(
                path: path,
                problem: bytes.isEmpty
                    ? "is empty"
                    : "is not a supported public key as PEM, DER, base64, a JWK or a key set",
                remedy: "use RSA with at least 2048 bits, P-256, P-384, P-521 or Ed25519")
        }
        return keys
    }

    /// Returns nil if the bytes have none of the known forms, or if a PEM block is unusable.
    private static func keys(in bytes: [UInt8]) -> [TokenKey]? {
        if let set = WebKeySet(bytes) { return set.keys }
        if let key = WebKeySet.key(in: bytes) { return [key] }
        let blocks = String(decoding: bytes, as: UTF8.self)
            .split(separator: "-----BEGIN", omittingEmptySubsequences: false).dropFirst()
        let encodings = blocks.isEmpty ? [Base64.decodeLeniently(bytes) ?? bytes] : blocks.map(der)
        let keys = encodings.compactMap(PublicKey.decode).map { TokenKey(.publicKey($0)) }
        return keys.count == encodings.count ? keys : nil
    }

    /// Decodes a PEM block from the text after its `-----BEGIN`. A key that was copied from JSON or
    /// a variable has `\n` or spaces in place of its line breaks.
    private static func der(_ block: Substring) -> [UInt8] {
        let parts = block.split(separator: "-----")
        guard parts.count > 2, parts[2].hasPrefix("END") else { return [] }
        return Base64.decodeLeniently(
            parts[1].replacing("\\n", with: "").filter { !$0.isWhitespace }.utf8) ?? []
    }
}
