import Base
import FoundationEssentials
import NodeSetup
import Policy

/// Hashes the plain passwords of an import on this host's cores, so that they neither reach a node
/// nor take its time.
enum BulkHashing {
    /// Each thread needs 16 MiB for scrypt.
    private static let threadsMax = 16

    /// Returns the entry of each credential.
    static func entries(
        _ credentials: [ImportedCredential], _ algorithm: PasswordEntry.Algorithm
    ) throws(CtlError) -> [PasswordEntry] {
        let threadCount = min(max(ProcessInfo.processInfo.activeProcessorCount, 1), threadsMax)
        let results = Guarded([PasswordEntry?](repeating: nil, count: credentials.count))
        let pool = BlockingPool(threadCount: threadCount, queueLimit: threadCount)
        for first in 0..<threadCount {
            _ = pool.submit {
                for index in stride(from: first, to: credentials.count, by: threadCount) {
                    let entry = entry(credentials[index], algorithm)
                    results.withLock { $0[index] = entry }
                }
            }
        }
        // `stop` waits for the running jobs, but would drop those that have not started.
        while pool.waitingCount > 0 { BlockingPool.pause(.milliseconds(1)) }
        pool.stop()
        let entries = results.withLock { $0 }.compactMap { $0 }
        guard entries.count == credentials.count else {
            throw CtlError(.usage, "hashing a password failed; try another --algorithm")
        }
        return entries
    }

    private static func entry(
        _ credential: ImportedCredential, _ algorithm: PasswordEntry.Algorithm
    ) -> PasswordEntry? {
        switch credential {
        case .hashed(let entry): entry
        case .plain(let password):
            PasswordEntry.make(
                algorithm, password: Array(password.utf8),
                salt: SecureRandom.bytes(PasswordEntry.saltCount))
        case .absent: nil
        }
    }
}
