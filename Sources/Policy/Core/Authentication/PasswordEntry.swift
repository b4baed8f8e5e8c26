import Base

/// One hashed password, in one of the formats that a password file supports.
///
/// ```
///   $scrypt$ln=14,r=8,p=1$salt$hash           the default; base64 without padding
///   $pbkdf2-sha512$i=210000$salt$hash         same encoding, for hosts with little memory
///   $scram-sha-256$4096$salt$stored$server    also for enhanced authentication (RFC 7677)
///   $7$101$salt$hash                          mosquitto (PBKDF2-HMAC-SHA512; padded base64)
///   $6$salt$hash                              mosquitto 1.x (one round of SHA-512)
///   $argon2id$v=19$m=47104,t=1,p=1$salt$hash  mosquitto 2.1, the argon2 program (RFC 9106)
///   $2b$10$saltAndHash                        bcrypt; also $2a$ and $2y$
///   $salted$sha256$suffix$salt$hash           imported from EMQX (one round of SHA)
///   $secret-sha256$hash                       a random `DeviceSecret`
/// ```
package enum PasswordEntry: Equatable, Sendable {
    case scrypt(logCost: Int, blockSize: Int, parallelism: Int, salt: [UInt8], hash: [UInt8])
    case pbkdf2(iterations: Int, salt: [UInt8], hash: [UInt8])
    case scram(iterations: Int, salt: [UInt8], storedKey: [UInt8], serverKey: [UInt8])
    case mosquitto(iterations: Int, salt: [UInt8], hash: [UInt8])
    case sha512(salt: [UInt8], hash: [UInt8])
    case argon2id(memoryKiB: UInt32, passes: UInt32, lanes: UInt32, salt: [UInt8], hash: [UInt8])
    case bcrypt(BcryptHash)
    case salted(SaltedDigest)
    case secret(hash: [UInt8])

    /// The hash algorithm for a new entry.
    package enum Algorithm: String, CaseIterable, Sendable {
        case scrypt
        case pbkdf2
        case scram
    }

    /// The scrypt cost: each guess takes 16 MiB and about 30 ms (RFC 7914, and the usual advice for
    /// interactive logins).
    static let logCost = 14
    package static let saltCount = 16
    /// The longest password that a CONNECT packet can carry.
    package static let passwordBytesMax = 65_535
    private static let secretPrefix = "$secret-sha256$"
    static let pbkdf2Iterations = 210_000
    /// The minimum that RFC 7677 allows, and the value that most clients expect.
    static let scramIterations = 4_096
    /// Limits the scrypt cost, so that a typo in a file cannot exhaust memory. 2^18 with r=8 takes
    /// 256 MiB.
    static let logCostMax = 18
    /// The corresponding memory limit for Argon2: 1 GiB.
    static let argon2MemoryKiBMax: UInt32 = 1 << 20
    /// PBKDF2 with fewer iterations is reported as weak. `mosquitto_passwd` 2.0 uses 101.
    static let pbkdf2IterationsSafe = 10_000

    /// Hashes a new password. Deliberately slow. `salt` must be 16 unpredictable bytes.
    package static func make(
        _ algorithm: Algorithm, password: [UInt8], salt: [UInt8]
    ) -> PasswordEntry? {
        switch algorithm {
        case .scrypt:
            let hash = PasswordHash.scrypt(
                password: password, salt: salt, cost: 1 << logCost, blockSize: 8, parallelism: 1,
                count: 32)
            return hash.map {
                .scrypt(logCost: logCost, blockSize: 8, parallelism: 1, salt: salt, hash: $0)
            }
        case .pbkdf2:
            let hash = PasswordHash.pbkdf2SHA512(
                password: password, salt: salt, iterations: pbkdf2Iterations, count: 64)
            return hash.map { .pbkdf2(iterations: pbkdf2Iterations, salt: salt, hash: $0) }
        case .scram:
            return ScramKeys(password: password, salt: salt, iterations: scramIterations).map {
                .scram(
                    iterations: scramIterations, salt: salt, storedKey: $0.stored,
                    serverKey: $0.server)
            }
        }
    }

    /// Returns whether the password is correct. Deliberately slow, so never call it on an event
    /// loop, except for a `secret`.
    package func verify(_ password: [UInt8]) -> Bool {
        switch self {
        case .scrypt(let logCost, let blockSize, let parallelism, let salt, let hash):
            let derived = PasswordHash.scrypt(
                password: password, salt: salt, cost: 1 << logCost, blockSize: blockSize,
                parallelism: parallelism, count: hash.count,
                memoryBytesMax: (128 * blockSize << logCost) + (1 << 20))
            return derived.map { ConstantTime.equals($0, hash) } ?? false
        case .pbkdf2(let iterations, let salt, let hash),
            .mosquitto(let iterations, let salt, let hash):
            let derived = PasswordHash.pbkdf2SHA512(
                password: password, salt: salt, iterations: iterations, count: hash.count)
            return derived.map { ConstantTime.equals($0, hash) } ?? false
        case .scram(let iterations, let salt, let storedKey, _):
            let keys = ScramKeys(password: password, salt: salt, iterations: iterations)
            return keys.map { ConstantTime.equals($0.stored, storedKey) } ?? false
        case .sha512(let salt, let hash):
            return ConstantTime.equals(Digest.sha512(password + salt), hash)
        case .argon2id(let memoryKiB, let passes, let lanes, let salt, let hash):
            let derived = PasswordHash.argon2id(
                password: password, salt: salt, memoryKiB: memoryKiB, passes: passes, lanes: lanes,
                count: hash.count)
            return derived.map { ConstantTime.equals($0, hash) } ?? false
        case .bcrypt(let hash): return hash.verify(password)
        case .salted(let digest): return digest.verify(password)
        case .secret(let hash): return ConstantTime.equals(Digest.sha256(password), hash)
        }
    }

    /// Whether the hash is so fast that a stolen file gives little protection.
    package var isWeak: Bool {
        switch self {
        case .sha512, .salted: true
        case .pbkdf2(let iterations, _, _), .mosquitto(let iterations, _, _):
            iterations < Self.pbkdf2IterationsSafe
        case .scrypt, .scram, .argon2id, .bcrypt, .secret: false
        }
    }

    /// The first bytes of the hash, which change with the password and with the salt.
    package var fingerprint: UInt64 { digest.prefix(8).reduce(0) { $0 << 8 | UInt64($1) } }

    private var digest: [UInt8] {
        switch self {
        case .scrypt(_, _, _, _, let hash), .pbkdf2(_, _, let hash), .scram(_, _, let hash, _),
            .mosquitto(_, _, let hash), .sha512(_, let hash), .argon2id(_, _, _, _, let hash),
            .secret(let hash):
            hash
        case .bcrypt(let hash): hash.digest
        case .salted(let digest): digest.hash
        }
    }
}

extension PasswordEntry {
    /// The entry in the text format that `init(text:)` parses.
    package var text: String {
        switch self {
        case .scrypt(let logCost, let blockSize, let parallelism, let salt, let hash):
            "$scrypt$ln=\(logCost),r=\(blockSize),p=\(parallelism)$"
                + Self.base64(salt) + "$" + Self.base64(hash)
        case .pbkdf2(let iterations, let salt, let hash):
            "$pbkdf2-sha512$i=\(iterations)$" + Self.base64(salt) + "$" + Self.base64(hash)
        case .scram(let iterations, let salt, let storedKey, let serverKey):
            "$scram-sha-256$\(iterations)$" + Self.base64(salt) + "$" + Self.base64(storedKey)
                + "$" + Self.base64(serverKey)
        case .mosquitto(let iterations, let salt, let hash):
            "$7$\(iterations)$" + Self.padded(salt) + "$" + Self.padded(hash)
        case .sha512(let salt, let hash): "$6$" + Self.padded(salt) + "$" + Self.padded(hash)
        case .argon2id(let memoryKiB, let passes, let lanes, let salt, let hash):
            "$argon2id$v=19$m=\(memoryKiB),t=\(passes),p=\(lanes)$" + Self.base64(salt) + "$"
                + Self.base64(hash)
        case .bcrypt(let hash): hash.text
        case .salted(let digest):
            "$salted$\(digest.function.rawValue)$\(digest.position.rawValue)$"
                + Self.base64(digest.salt) + "$" + Self.base64(digest.hash)
        case .secret(let hash): Self.secretPrefix + Self.base64(hash)
        }
    }

    /// Parses an entry. Returns nil if the format is unknown or a parameter is out of range.
    package init?(text: String) {
        // Each login of a stored user parses its entry. Splitting the text would cost more than
        // verifying a secret.
        if text.utf8.starts(with: Self.secretPrefix.utf8) {
            let encoded = Array(text.utf8.dropFirst(Self.secretPrefix.utf8.count))
            guard let hash = Self.bytes(utf8: encoded), hash.count == 32 else { return nil }
            self = .secret(hash: hash)
            return
        }
        let parts = text.split(separator: "$", omittingEmptySubsequences: false).map(String.init)
        guard parts.count >= 4, parts[0].isEmpty else { return nil }
        switch (parts[1], parts.count) {
        case ("scrypt", 5): self.init(scrypt: parts)
        case ("pbkdf2-sha512", 5), ("7", 5): self.init(pbkdf2: parts)
        case ("scram-sha-256", 6): self.init(scram: parts)
        case ("6", 4): self.init(sha512: parts)
        case ("argon2id", 6): self.init(argon2id: parts)
        case ("salted", 6): self.init(salted: parts)
        default:
            guard let hash = BcryptHash(text: text) else { return nil }
            self = .bcrypt(hash)
        }
    }

    private init?(salted parts: [String]) {
        guard let function = SaltedDigest.Function(rawValue: parts[2]),
            let position = SaltedDigest.SaltPosition(rawValue: parts[3]),
            let salt = Self.bytes(parts[4]), let hash = Self.bytes(parts[5]),
            let digest = SaltedDigest(function, position, salt: salt, hash: hash)
        else { return nil }
        self = .salted(digest)
    }

    private init?(sha512 parts: [String]) {
        // crypt(3) also writes `$6$`, for a different algorithm. Its hashes have no padding.
        guard parts[3].hasSuffix("=="), let (salt, hash) = Self.saltAndHash(parts, at: 2),
            hash.count == 64
        else { return nil }
        self = .sha512(salt: salt, hash: hash)
    }

    private init?(argon2id parts: [String]) {
        let named = parts[3].split(separator: ",").map { $0.split(separator: "=") }
        guard parts[2] == "v=19", named.allSatisfy({ $0.count == 2 }),
            named.map({ String($0[0]) }) == ["m", "t", "p"],
            let passes = UInt32(named[1][1]), (1...100).contains(passes),
            let lanes = UInt32(named[2][1]), (1...64).contains(lanes),
            let memoryKiB = UInt32(named[0][1]),
            (8 * lanes...Self.argon2MemoryKiBMax).contains(memoryKiB),
            let (salt, hash) = Self.saltAndHash(parts, at: 4), salt.count >= 8
        else { return nil }
        self = .argon2id(memoryKiB: memoryKiB, passes: passes, lanes: lanes, salt: salt, hash: hash)
    }

    private init?(scrypt parts: [String]) {
        let named = parts[2].split(separator: ",").map { $0.split(separator: "=") }
        guard named.count == 3, named.allSatisfy({ $0.count == 2 }),
            named.map({ String($0[0]) }) == ["ln", "r", "p"],
            let logCost = Int(named[0][1]), (1...Self.logCostMax).contains(logCost),
            let blockSize = Int(named[1][1]), (1...32).contains(blockSize),
            let parallelism = Int(named[2][1]), (1...16).contains(parallelism),
            let (salt, hash) = Self.saltAndHash(parts)
        else { return nil }
        self = .scrypt(
            logCost: logCost, blockSize: blockSize, parallelism: parallelism, salt: salt,
            hash: hash)
    }

    private init?(pbkdf2 parts: [String]) {
        let isOurs = parts[1] != "7"
        let number = isOurs && parts[2].hasPrefix("i=") ? String(parts[2].dropFirst(2)) : parts[2]
        guard let iterations = Int(number), (1...10_000_000).contains(iterations),
            let (salt, hash) = Self.saltAndHash(parts)
        else { return nil }
        self =
            isOurs
            ? .pbkdf2(iterations: iterations, salt: salt, hash: hash)
            : .mosquitto(iterations: iterations, salt: salt, hash: hash)
    }

    private init?(scram parts: [String]) {
        guard let iterations = Int(parts[2]), (4_096...10_000_000).contains(iterations),
            let (salt, storedKey) = Self.saltAndHash(parts), storedKey.count == 32,
            let serverKey = Self.bytes(parts[5]), serverKey.count == 32
        else { return nil }
        self = .scram(
            iterations: iterations, salt: salt, storedKey: storedKey, serverKey: serverKey)
    }

    private static func saltAndHash(_ parts: [String], at index: Int = 3) -> ([UInt8], [UInt8])? {
        guard let salt = bytes(parts[index]), (1...64).contains(salt.count),
            let hash = bytes(parts[index + 1]), (16...64).contains(hash.count)
        else { return nil }
        return (salt, hash)
    }

    private static func padded(_ bytes: [UInt8]) -> String {
        String(decoding: Base64.encode(bytes), as: UTF8.self)
    }

    private static func base64(_ bytes: [UInt8]) -> String {
        String(decoding: Base64.encode(bytes).filter { $0 != UInt8(ascii: "=") }, as: UTF8.self)
    }

    /// Decodes base64, with or without padding.
    private static func bytes(_ text: String) -> [UInt8]? { bytes(utf8: Array(text.utf8)) }

    private static func bytes(utf8: [UInt8]) -> [UInt8]? {
        var text = utf8
        while text.count % 4 != 0 { text.append(UInt8(ascii: "=")) }
        return Base64.decode(text)
    }
}
