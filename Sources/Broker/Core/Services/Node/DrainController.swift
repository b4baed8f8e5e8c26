import Base
import KV
import NodeAPI
import Policy

/// Chooses the connections that a stopping, drained or partitioned node closes next, and where to
/// redirect them.
///
/// Owned by one worker. It scans the session table once, at the rate that all workers of the node
/// share (`NodeLimits.drainRate`).
///
/// A will can be postponed only while its range has a quorum. When the nodes of a cluster are
/// stopped one by one, those that remain therefore drain their clients with wills as soon as a stop
/// is about to end that quorum. The stopping node waits for them: see `StopDelay`.
struct DrainController {
    static var majorityStops: EventCause { EventCause("the cluster's majority is stopping") }
    /// The most connections closed per turn. When the majority is about to stop, this is the only
    /// limit.
    private static let closesPerTurn = 1_024

    /// Publishes have timed out for lack of a route lease, while the other nodes are current.
    var lacksRoutes = false
    private var isDiskHung = false
    /// Whether a partition or a fault of its own keeps the node from serving.
    private(set) var service = ClusterView.Service.serving
    /// The worker has not been ready yet. Its listeners are open only if the node is excluded.
    var isStarting = false
    /// The inbox keys whose sessions can soon no longer be changed. At most one entry per range.
    private var endingKeys: [KeyBounds] = []
    /// The process is shutting down. This never becomes false again.
    private(set) var isStopping = false
    /// An operator has drained the node: it redirects its clients and keeps running.
    private(set) var isOutOfService = false
    /// When `nextSession` is to be called again.
    private(set) var nextDeadline = Instant.distantFuture
    /// The next cell of the session table to visit.
    private var cursor = 0
    private var closedInTurn = 0
    private var skippedInTurn = 0
    /// The client addresses of the other nodes. They are cached, because their source takes a lock.
    private var servers: [String] = []
    private var serversExpireAt = Instant.zero

    var isActive: Bool { isStopping || isOutOfService }
    var closesAll: Bool { isActive || service == .closing }

    /// Whether a call of `nextSession` could have any effect.
    @inline(__always)
    var mayHaveWork: Bool {
        if case .closing = service { return true }
        return isStopping || isOutOfService || !endingKeys.isEmpty || nextDeadline != .distantFuture
    }

    /// A stopping node leaves the gossip and learns no new addresses, so `servers` is final.
    mutating func beginShutdown(redirectingTo servers: [String]) {
        isStopping = true
        cursor = 0
        self.servers = servers
    }

    /// To be called whenever the node registry changes.
    mutating func setOutOfService(_ isWanted: Bool, now: Instant) {
        serversExpireAt = .zero
        guard isWanted != isOutOfService else { return }
        isOutOfService = isWanted
        cursor = 0
        nextDeadline = now
    }

    /// Why `service` is not `serving`.
    var outageCause: EventCause {
        if isDiskHung { return EventCause("the node's disk does not respond") }
        return EventCause(
            lacksRoutes
                ? "the node's routes are out of date"
                : "the node is cut off from the cluster's majority")
    }

    mutating func setService(_ view: ClusterView, isFenced: Bool, now: Instant) {
        let wanted = isFenced || lacksRoutes ? .closing : view.service
        isDiskHung = view.isDiskHung
        if wanted == .closing, service != .closing {
            cursor = 0
            nextDeadline = now
        }
        service = wanted
    }

    /// Finds the sessions whose quorum ends when the stopping nodes exit.
    mutating func reviewQuorums(_ view: ClusterView, _ map: RangeMap, now: Instant) {
        let endsAll = map[.system].contains(where: view.isLosingQuorum)
        let keys = endsAll ? [.all] : map[.inbox].filter(view.isLosingQuorum).map(\.bounds)
        guard keys != endingKeys else { return }
        (endingKeys, cursor, nextDeadline) = (keys, 0, now)
    }

    /// Whether a session has a will that could not be postponed any more after the current stops.
    @inline(__always)
    func mustPostponeWill(of session: SessionHandle, key: @autoclosure () -> [UInt8]) -> Bool {
        guard !endingKeys.isEmpty, session.pointee.flags.contains(.hasWill) else { return false }
        let key = key()
        return endingKeys.contains { $0.contains(key) }
    }

    /// Returns the Server Reference for a client, or nil if no other node advertises an address.
    /// `turn` spreads clients over the nodes. `findServers` is called when the cache has expired.
    mutating func serverReference(
        turn: Int, now: Instant, findServers: () -> [String]
    ) -> String? {
        if !isStopping, now >= serversExpireAt {
            servers = findServers()
            serversExpireAt = now + .seconds(1)
        }
        return servers.isEmpty ? nil : PeerDirectory.reference(servers, client: turn)
    }

    /// Returns the index of the next session to close, or nil if none is due now. Unless
    /// `closesAll` is true, the caller closes it only if `mustPostponeWill` says so.
    @inline(__always)
    mutating func nextSession(
        in sessions: borrowing LocalSessionTable, _ overload: borrowing OverloadController,
        now: Instant
    ) -> Int32? {
        nextDeadline = .distantFuture
        guard closesAll || !endingKeys.isEmpty else { return nil }
        while cursor < sessions.cellCount {
            guard let session = sessions.session(at: cursor), mayClose(session)
            else {
                cursor += 1
                skippedInTurn = (skippedInTurn + 1) % WorkerLimits.skippedPerTurn
                if skippedInTurn > 0 { continue }
                nextDeadline = now
                return nil
            }
            guard mayCloseAnother(overload, now: now) else {
                nextDeadline = now + .milliseconds(10)
                return nil
            }
            cursor += 1
            return Int32(cursor - 1)
        }
        return nil
    }

    private mutating func mayCloseAnother(_ overload: borrowing OverloadController, now: Instant)
        -> Bool
    {
        closedInTurn = (closedInTurn + 1) % Self.closesPerTurn
        guard closedInTurn > 0 else { return false }
        if !endingKeys.isEmpty { return true }
        return overload.nodeLoad.drainDisconnects.take(1, overload.limits.drainRate, now: now)
    }

    /// A node that keeps running waits for the CONNECT of a new connection, to redirect it.
    private func mayClose(_ session: SessionHandle) -> Bool {
        let phase = session.pointee.phase
        return phase != .closing && (isStopping || phase != .awaitsConnect)
            && (closesAll || session.pointee.flags.contains(.hasWill))
    }
}
