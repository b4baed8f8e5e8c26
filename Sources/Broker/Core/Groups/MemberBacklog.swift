import Base

/// Decides whether a member of shared groups has a backlog: at least as many unacknowledged
/// messages as it finishes in `WorkerLimits.groupBacklogTime`.
///
/// Part of a session's `ShareState`. It samples the outbound window only when it is asked, so that
/// acknowledgements cost nothing extra.
struct MemberBacklog {
    private var sampledAt = Instant.zero
    /// The number of messages that the member had finished at `sampledAt`.
    private var sample: UInt64 = 0
    /// The messages finished per `groupBacklogTime`, between the last two samples.
    private var rate = 0
    /// The workers that were told of the backlog. Bounded by workers times memberships.
    private var notified: [RemoteMember] = []

    mutating func exists(_ session: SessionHandle, now: Instant) -> Bool {
        let inFlight = session.pointee.windows.outbound.inFlight
        let finished = session.pointee.windows.outbound.next - UInt64(inFlight)
        var recent = Int(finished - min(sample, finished))
        let (time, interval) = (now - sampledAt, WorkerLimits.groupBacklogTime)
        if time >= interval {
            rate = Int(Double(recent) * Double(interval.nanoseconds) / Double(time.nanoseconds))
            (sample, sampledAt, recent) = (finished, now, 0)
        }
        return inFlight >= max(rate, recent, WorkerLimits.groupBacklogMessagesMin)
    }

    var isAnnounced: Bool { !notified.isEmpty }

    /// Records that a worker is told of the backlog. Returns false if it knows already.
    mutating func announce(to worker: RemoteMember) -> Bool {
        guard !notified.contains(worker) else { return false }
        notified.append(worker)
        return true
    }

    /// Returns the workers that must be told that the backlog has ended.
    mutating func takeNotified() -> [RemoteMember] {
        defer { notified = [] }
        return notified
    }
}
