import Policy

/// The cost of the password hashes that a key with a tenant may store. All tenants share the
/// threads that verify passwords, so one slow hash would delay the logins of all.
///
/// The limits are above the defaults of Apus, mosquitto and EMQX.
enum TenantHashLimits {
    /// Applies to PBKDF2 and SCRAM.
    private static let iterationsMax = 600_000
    /// The memory of scrypt times its parallelism.
    private static let scryptMiBMax = 128
    /// The memory of Argon2 times its passes.
    private static let argon2MiBMax = 256
    /// Argon2 starts four threads for each lane and pass.
    private static let argon2LanesMax = 8
    private static let bcryptCostMax = 12

    /// Describes the limit that the hash exceeds, or returns nil if it exceeds none.
    static func excess(of entry: PasswordEntry) -> String? {
        switch entry {
        case .scrypt(let logCost, let blockSize, let parallelism, _, _):
            guard (128 * blockSize * parallelism) << logCost > scryptMiBMax << 20 else { break }
            return "more than \(scryptMiBMax) MiB of scrypt memory times parallelism"
        case .pbkdf2(let iterations, _, _), .mosquitto(let iterations, _, _),
            .scram(let iterations, _, _, _):
            if iterations > iterationsMax { return "more than \(iterationsMax) iterations" }
        case .argon2id(let memoryKiB, let passes, let lanes, _, _):
            if lanes > argon2LanesMax { return "more than \(argon2LanesMax) Argon2 lanes" }
            guard Int(memoryKiB) * Int(passes) > argon2MiBMax << 10 else { break }
            return "more than \(argon2MiBMax) MiB of Argon2 memory times passes"
        case .bcrypt(let hash):
            if hash.cost > bcryptCostMax { return "a bcrypt cost above \(bcryptCostMax)" }
        case .sha512, .salted, .secret: break
        }
        return nil
    }
}
