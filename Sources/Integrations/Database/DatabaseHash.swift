import Base
import NodeSetup
import Policy

/// A password hash from a database. No error quotes it.
///
/// ```
///   $2b$10$…, $argon2id$…                   any `PasswordEntry`
///   PBKDF2$sha512$100000$salt$hash          mosquitto-go-auth; base64
///   $pbkdf2-sha512$i=100000,l=64$salt$hash  the same, without padding
///   9f86d081…                               EMQX; the options say how it was computed
/// ```
enum DatabaseHash: VerifiableHash {
    case entry(PasswordEntry)
    /// One round over the password between `prefix` and `suffix`.
    case digest(DigestFunction, prefix: [UInt8], suffix: [UInt8], hash: [UInt8])
    case pbkdf2(DigestFunction, iterations: Int, salt: [UInt8], hash: [UInt8])

    /// A shorter key would match wrong passwords too easily.
    private static let keyBytes = 16...128
    /// Bounds what a loop may have to hash.
    private static let saltBytesMax = 1_024

    init(_ value: String, salt: String, _ options: PostgresConfiguration) throws(DatabaseFailure) {
        // The type char(n) pads with spaces.
        let text = value.trimmed
        guard !text.isEmpty else { throw Self.unreadable("it is NULL or empty") }
        guard salt.utf8.count <= Self.saltBytesMax else {
            throw Self.unreadable("its salt is longer than \(Self.saltBytesMax) bytes")
        }
        if text.utf8.contains(UInt8(ascii: "$")),
            let named = PasswordEntry(text: text).map(Self.entry) ?? Self.goAuth(text, options)
        {
            self = named
        } else if let bare = Self.bare(value, salt: Array(salt.utf8), options) {
            self = bare
        } else {
            throw Self.unreadable(
                "its \(text.utf8.count) bytes have no known format, and do not fit "
                    + "'\(PostgresConfiguration.group).hash: \(options.hash.rawValue)'")
        }
    }

    var text: String {
        func joined(_ parts: [UInt8]...) -> String {
            parts.map { String(hexEncoding: $0) }.joined(separator: " ")
        }
        return switch self {
        case .entry(let entry): entry.text
        case .digest(let function, let prefix, let suffix, let hash):
            "\(function.rawValue) " + joined(prefix, suffix, hash)
        case .pbkdf2(let function, let iterations, let salt, let hash):
            "pbkdf2 \(function.rawValue) \(iterations) " + joined(salt, hash)
        }
    }

    /// Whether verifying costs less than passing the password to another thread.
    var isFast: Bool {
        switch self {
        case .digest, .entry(.secret), .entry(.salted), .entry(.sha512): true
        case .pbkdf2, .entry: false
        }
    }

    func verify(_ password: [UInt8]) -> Bool {
        switch self {
        case .entry(let entry): entry.verify(password)
        case .digest(let function, let prefix, let suffix, let hash):
            function.digest(prefix + password + suffix).map { ConstantTime.equals($0, hash) }
                ?? false
        case .pbkdf2(let function, let iterations, let salt, let hash):
            function.pbkdf2(password, salt: salt, iterations: iterations, count: hash.count)
                .map { ConstantTime.equals($0, hash) } ?? false
        }
    }

    /// Reads a value that does not name its format.
    private static func bare(_ value: String, salt: [UInt8], _ options: PostgresConfiguration)
        -> Self?
    {
        let prefix = options.saltPosition == .prefix ? salt : []
        let suffix = options.saltPosition == .suffix ? salt : []
        if options.hash == .plain {
            // Whoever has read a damaged or unknown hash must not be able to log in with it.
            let hasScheme = value.hasPrefix("$") || value.hasPrefix("PBKDF2$")
            if hasScheme, value.split(separator: "$").count >= 3 { return nil }
            // Comparing digests hides the length of the password.
            let hash = Digest.sha256(Array(value.utf8))
            return .digest(.sha256, prefix: prefix, suffix: suffix, hash: hash)
        }
        guard let hash = value.trimmed.hexDecoded else { return nil }
        if let function = options.hash.rawValue.cut(at: "-")?.tail {
            return derived(function, options.iterations, salt: salt, hash: hash)
        }
        guard let function = DigestFunction(rawValue: options.hash.rawValue),
            hash.count == function.byteCount
        else { return nil }
        return .digest(function, prefix: prefix, suffix: suffix, hash: hash)
    }

    private static func goAuth(_ text: String, _ options: PostgresConfiguration) -> Self? {
        let parts = text.unicodeScalars.split(separator: "$", omittingEmptySubsequences: false)
            .map { String($0) }
        guard parts.count == 5, let hash = Base64.decodeLeniently(parts[4].utf8),
            let salt = options.saltEncoding == .plain
                ? Array(parts[3].utf8) : Base64.decodeLeniently(parts[3].utf8)
        else { return nil }
        if parts[0] == "PBKDF2" { return derived(parts[1], Int(parts[2]), salt: salt, hash: hash) }
        let settings = parts[2].split(separator: ",").filter { $0 != "l=\(hash.count)" }
        guard parts[0].isEmpty, let (scheme, function) = parts[1].cut(at: "-"), scheme == "pbkdf2",
            settings.count == 1, settings[0].hasPrefix("i=")
        else { return nil }
        return derived(function, Int(settings[0].dropFirst(2)), salt: salt, hash: hash)
    }

    private static func derived(_ name: String, _ iterations: Int?, salt: [UInt8], hash: [UInt8])
        -> Self?
    {
        guard let function = DigestFunction(rawValue: name), let iterations,
            PostgresConfiguration.iterationCounts.contains(iterations),
            keyBytes.contains(hash.count)
        else { return nil }
        return .pbkdf2(function, iterations: iterations, salt: salt, hash: hash)
    }

    private static func unreadable(_ problem: String) -> DatabaseFailure {
        DatabaseFailure(.data, "query returned an unreadable hash: " + problem)
    }
}
