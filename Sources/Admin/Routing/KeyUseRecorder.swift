import Base
import NodeAPI
import Policy

/// Writes the time of a stored key's last use into its record, so that every node shows it and it
/// survives restarts. No request waits for that write, or fails with it.
///
/// Shared by the HTTP threads. Bounded by `attemptsMax`.
final class KeyUseRecorder: Sendable {
    /// A use is not recorded within this time after the recorded one.
    private static let precisionMilliseconds: UInt64 = 600_000
    /// Bounds the recent attempts, each of which is a write to the replicated configuration.
    private static let attemptsMax = 256

    /// The writes that are in progress or have failed, each with the earliest time for the next.
    private let attempts = Guarded<[StoredKey: Instant]>([:])

    func record(_ caller: Caller, _ client: AdminClient) {
        guard caller.source == .store,
            let found = client.adminGateway.configuration.snapshot.apiKey(
                caller.name, in: caller.tenant)
        else { return }
        let now = WallTime.current
        let last = found.record.lastUsedAt?.milliseconds ?? 0
        guard now.milliseconds >= last &+ Self.precisionMilliseconds,
            begin(found.record.key, until: client.deadline)
        else { return }
        Task {
            var used = found.record
            used.lastUsedAt = now
            guard
                case .configurationChanged(.applied) = await client.ask(
                    .changeConfiguration([.annotate(used, revision: found.revision)]), .any(0))
            else { return }
            attempts.withLock { $0[found.record.key] = nil }
        }
    }

    private func begin(_ key: StoredKey, until end: Instant) -> Bool {
        attempts.withLock { attempts in
            let now = Instant.current
            if let next = attempts[key], now < next { return false }
            attempts = attempts.filter { now < $0.value }
            guard attempts.count < Self.attemptsMax else { return false }
            attempts[key] = end
            return true
        }
    }
}
