import Base

/// The limited bandwidth with which the cluster loop of one node receives on each connection.
struct ThinLink {
    static let segmentBytes = 4_096
    /// The socket takes no more while this much is queued.
    private static let backlogMax = Duration.seconds(2)

    let node: Int
    private let bytesPerSecond: Int
    /// When the last segment arrives that any connection has taken.
    private var busyUntil = Instant.zero

    init(to node: Int, bytesPerSecond: Int) {
        (self.node, self.bytesPerSecond) = (node, bytesPerSecond)
    }

    /// Whether all that is queued arrives within a heartbeat.
    func isIdle(at now: Instant) -> Bool { busyUntil < now + .milliseconds(100) }

    func hasRoom(to socket: RigSocket, now: Instant) -> Bool {
        socket.lastDue <= now + Self.backlogMax
    }

    mutating func arrival(of byteCount: Int, at socket: RigSocket, now: Instant) -> Instant {
        let due = max(socket.lastDue, now) + .microseconds(byteCount * 1_000_000 / bytesPerSecond)
        busyUntil = max(busyUntil, due)
        return due
    }
}
