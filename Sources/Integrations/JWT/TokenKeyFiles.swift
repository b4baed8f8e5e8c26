import Base
import NodeSetup
import Policy

/// Reads the secrets and the public keys of `authentication.jwt`.
enum TokenKeyFiles {
    static let secretBytesMin = 32
    /// A token with a wrong signature is checked against each secret.
    private static let secretsMax = 8
    private static let base64Remedy = "correct it, or remove authentication.jwt.secretEncoding"
    /// The lengths at which `openssl` and `base64` wrap their output.
    private static let wrapWidths = [64, 76]

    static func read(_ options: JWTConfiguration, warn: (String) -> Void) throws(PolicyFileError)
        -> [TokenKey]
    {
        var keys = options.secretFile.isEmpty ? [] : try secrets(options, warn: warn)
        for path in options.publicKeyFiles { keys += try publicKeys(path, warn: warn) }
        return keys
    }

    private static func secrets(_ options: JWTConfiguration, warn: (String) -> Void)
        throws(PolicyFileError) -> [TokenKey]
    {
        let (path, encoding) = (options.secretFile, options.secretEncoding)
        let bytes = try PolicyFiles.bytes(path)
        try checkIsNoKey(SecretFile.text(bytes), path)
        if encoding == .base64, let whole = Base64.decodeLeniently(SecretFile.text(bytes)) {
            try checkIsNoKey(whole, path)
        }
        guard SecretFile.lineCount(bytes) > 1 else {
            return try onlySecret(bytes, path, encoding, warn: warn)
        }
        let lines = try TextFile.entries(bytes, path: path)
        // The lines may also be one secret, which must not turn into a refusal of every token.
        let isWhole = encoding == .plain || isWrapped(lines)
        let whole = isWhole ? (try? onlySecret(bytes, path, encoding) { _ in }) ?? [] : []
        do throws(PolicyFileError) {
            let keys = try secrets(on: lines, path, encoding)
            warn(
                "\(path): each line is a secret of its own, unless it begins with #; remove an old "
                    + "secret when its tokens have expired")
            return keys + whole
        } catch {
            guard encoding == .base64, !whole.isEmpty else { throw error }
            return whole
        }
    }

    private static func isWrapped(_ lines: [TextLine]) -> Bool {
        // Wrapping leaves no blank line or comment between the parts of a secret.
        guard zip(lines, lines.dropFirst()).allSatisfy({ $1.number == $0.number + 1 }) else {
            return false
        }
        return wrapWidths.contains { width in
            lines.dropLast().allSatisfy { $0.text.utf8.count == width && !$0.text.hasSuffix("=") }
        }
    }

    private static func secrets(
        on lines: [TextLine], _ path: String, _ encoding: JWTConfiguration.SecretEncoding
    ) throws(PolicyFileError) -> [TokenKey] {
        guard (1...secretsMax).contains(lines.count) else {
            throw PolicyFileError(
                path: path, problem: "has \(lines.count) secrets",
                remedy: "write 1 to \(secretsMax), one on each line; \(joiningRemedy(encoding))")
        }
        return try lines.map { line throws(PolicyFileError) in try secret(on: line, encoding) }
    }

    private static func joiningRemedy(_ encoding: JWTConfiguration.SecretEncoding) -> String {
        let start = "if the lines are a single secret, "
        return switch encoding {
        case .base64: start + "join them into one line"
        case .plain:
            start + "set authentication.jwt.secretEncoding: base64, and replace them with the "
                + "output of: printf %s \"$(cat FILE)\" | base64 -w 0"
        }
    }

    private static func secret(on line: TextLine, _ encoding: JWTConfiguration.SecretEncoding)
        throws(PolicyFileError) -> TokenKey
    {
        let text = Array(line.text.utf8)
        guard let secret = encoding == .base64 ? Base64.decodeLeniently(text) : text else {
            throw line.error("is not base64", base64Remedy)
        }
        try checkIsNoKey(secret, line.path)
        guard secret.count >= secretBytesMin else {
            throw line.error(
                "the secret has \(secret.count) bytes, and needs at least \(secretBytesMin)",
                "write one secret on each line; \(joiningRemedy(encoding))")
        }
        return TokenKey(.secret(secret))
    }

    /// An issuer may sign with the file's bytes, or with the line that an editor shows. If these
    /// differ, each is a key.
    private static func onlySecret(
        _ bytes: [UInt8], _ path: String, _ encoding: JWTConfiguration.SecretEncoding,
        warn: (String) -> Void
    ) throws(PolicyFileError) -> [TokenKey] {
        var secrets = SecretFile.readings(bytes)
        if encoding == .base64 {
            guard let decoded = Base64.decodeLeniently(SecretFile.text(bytes)) else {
                throw PolicyFileError(path: path, problem: "is not base64", remedy: base64Remedy)
            }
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
