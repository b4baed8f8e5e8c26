import Base
import Inbox
import KV

/// Finds the connections that a worker must announce to new inbox leaders, a slice per turn.
///
/// Requests are served in order of arrival, so a connection whose range has split meanwhile is
/// announced to its newest leader last. Owned by one worker. It holds at most one request for
/// each inbox range, and one that it has finished.
struct OwnerScans {
    /// What the worker does next.
    enum Step {
        case announce(SessionHandle, OwnerResyncRequest)
        /// Every open connection of the range has been returned.
        case finish(OwnerResyncRequest)
    }

    private struct Scan {
        let request: OwnerResyncRequest
        let buckets: Range<Int>
        var nextCell = 0
        var announced = 0
    }

    /// The costs of hashing a client ID and of an announcement, in visited cells.
    private static let hashCost = 16
    private static let announcementCost = 64

    /// A leader repeats its request while it reads a long response. After this many announcements,
    /// repetitions are therefore ignored for `RangeLimits.ownerResyncRepeatMax`.
    private static let longResponseMin = 256

    private var scans: [Scan] = []
    private var finished: [(request: OwnerResyncRequest, ignoredUntil: Instant)] = []
    private var sessionBuckets = SessionBuckets()
    /// What remains of the budget of the turn at `turnTime`.
    private var budget = 0
    private var turnTime = Instant.distantFuture

    var isEmpty: Bool { scans.isEmpty }

    /// Replaces an unfinished scan of the same range. Returns false, and does nothing, if the
    /// leader has only repeated its request.
    mutating func begin(_ request: OwnerResyncRequest, now: Instant) -> Bool {
        finished.removeAll { $0.ignoredUntil <= now }
        guard !(scans.map(\.request) + finished.map(\.request)).contains(request) else {
            return false
        }
        finished.removeAll { $0.request.range == request.range }
        scans.removeAll { $0.request.range == request.range }
        scans.append(Scan(request: request, buckets: InboxKeys.buckets(in: request.bounds)))
        return true
    }

    /// Returns nil if there is nothing more to do in this turn.
    mutating func next(
        _ sessions: borrowing LocalSessionTable, _ tenants: borrowing TenantRegistry, now: Instant
    ) -> Step? {
        guard !scans.isEmpty else { return nil }
        if now != turnTime {
            (turnTime, budget) = (now, WorkerLimits.announcedPerTurn * Self.announcementCost)
        }
        let buckets = scans[0].buckets
        for cell in scans[0].nextCell..<sessions.cellCount {
            guard budget > 0 else {
                scans[0].nextCell = cell
                return nil
            }
            budget -= 1
            // Skip closing connections. If its peer does not read the remaining output, such a
            // connection can outlast its ownership of the client ID by a long time.
            guard let bucket = bucket(at: cell, sessions, tenants), buckets.contains(Int(bucket)),
                let session = sessions.session(at: cell), session.pointee.phase != .closing
            else { continue }
            budget -= Self.announcementCost
            scans[0].nextCell = cell + 1
            scans[0].announced += 1
            return .announce(session, scans[0].request)
        }
        let scan = scans.removeFirst()
        if scan.announced >= Self.longResponseMin {
            finished.append((scan.request, now + RangeLimits.ownerResyncRepeatMax))
        }
        return .finish(scan.request)
    }

    /// The inbox bucket of the session in a cell, or nil if it has not owned a client ID yet.
    private mutating func bucket(
        at cell: Int, _ sessions: borrowing LocalSessionTable, _ tenants: borrowing TenantRegistry
    ) -> UInt16? {
        let generation = sessions.generation(at: Int32(cell))
        guard generation != 0 else { return nil }
        if let known = sessionBuckets.bucket(at: cell, generation: generation) { return known }
        guard let session = sessions.session(at: cell), session.pointee.phase != .closing,
            session.pointee.ownerEpoch != .none
        else { return nil }
        budget -= Self.hashCost
        let bucket = tenants.name(of: session.pointee.tenant).withUnsafeBytes {
            KeySchema.bucket(tenant: $0, id: session.pointee.names.clientID)
        }
        sessionBuckets.record(bucket, at: cell, generation: generation)
        return bucket
    }
}
