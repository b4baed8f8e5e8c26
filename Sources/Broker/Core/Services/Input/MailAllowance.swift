import Base

/// The extra mail that a worker may have for another before it drops QoS 0, so that one large
/// message does not make that worker look overloaded. QoS 0 for persistent sessions is copied into
/// the mail, and so is every message before `ClusterVersion.pullsLargeRecords`.
struct MailAllowance {
    /// The copies of one message that can go to the same worker, for sessions, ranges and groups.
    private static var copiesPerWorker: Int { 4 }
    private static var lifetime: Duration { .seconds(2) }

    /// The largest recent message.
    private var size = 0
    private var until = Instant.zero

    mutating func record(size: Int, now: Instant) {
        guard size >= self.size || now >= until else { return }
        self.size = size
        until = now + Self.lifetime
    }

    func bytes(at now: Instant) -> Int { now < until ? Self.copiesPerWorker * size : 0 }
}
