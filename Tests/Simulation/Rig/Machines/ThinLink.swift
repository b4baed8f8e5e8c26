import Base

/// The limited bandwidth with which the cluster loop of one node receives from each peer.
struct ThinLink {
    /// A sender drops blocks while this much is queued, as a real link does.
    private static let backlogMax = Duration.seconds(2)

    let node: Int
    private let bytesPerSecond: Int
    private var busyUntil: [Int: Instant] = [:]

    init(to node: Int, bytesPerSecond: Int) {
        (self.node, self.bytesPerSecond) = (node, bytesPerSecond)
    }

    /// Whether all that is queued arrives within a heartbeat.
    func isIdle(at now: Instant) -> Bool {
        busyUntil.values.allSatisfy { $0 < now + .milliseconds(100) }
    }

    /// Nil if the block is dropped.
    mutating func arrival(of byteCount: Int, from sender: Int, now: Instant) -> Instant? {
        let start = max(busyUntil[sender] ?? now, now)
        guard start <= now + Self.backlogMax else { return nil }
        busyUntil[sender] = start + .microseconds(byteCount * 1_000_000 / bytesPerSecond)
        return busyUntil[sender]
    }
}
