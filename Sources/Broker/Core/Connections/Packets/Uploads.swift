import Base
import Policy

/// The packets that one worker's clients have begun to send, and the memory that they will need.
///
/// A packet is charged to its tenant and to `UploadBudget` at its full size before more of it is
/// read, so one that is admitted can finish. Until then, its rest stays in the sender's socket.
/// Invariant: a connection has at most one packet, either in `admitted` or in `waiting`.
struct Uploads {
    /// A smaller packet is part of a connection's fixed cost.
    static var bytesMin: Int { 4 << 10 }
    /// How long a sender may send nothing while other packets wait. It outlasts
    /// several retransmissions on a mobile link.
    static var silenceMax: Duration { .seconds(20) }
    /// How often waiting packets check for memory that other workers have released.
    private static var pollInterval: Duration { .milliseconds(10) }
    /// How often senders are checked for silence, for closing and for long waits.
    private static var checkInterval: Duration { .seconds(1) }
    /// Each check for closing is a system call, and may admit a packet beyond the budget.
    private static var closeChecksPerPoll: Int { 16 }
    /// A shorter wait is usual in a burst, and is not logged.
    private static var reportedWaitMilliseconds: Int { 1_000 }

    /// A packet that is charged.
    private struct Packet {
        let tenant: TenantSlot
        let size: Int
        let pool: UploadBudget.Pool
        /// The bytes that have not arrived.
        var missing: Int
        var progressedAt: Instant
    }

    private let load: NodeLoad
    private var admitted: [SessionRef: Packet] = [:]
    private var waiting = UploadQueue()
    /// The waiting connections that this round of checks for closing has not reached.
    private var unchecked: [SessionRef] = []
    private var isWaitReported = false
    private var nextSilenceCheck = Instant.zero
    private var nextWaitCheck = Instant.zero
    private(set) var nextReview = Instant.distantFuture
    /// Stored, because it is read for each complete packet above `bytesMin`.
    private(set) var isEmpty = true

    init(_ load: NodeLoad) { self.load = load }

    /// Returns false if the connection must pause until `admitWaiting` returns it.
    mutating func admit(
        _ session: SessionHandle, size: Int, received: Int, _ tenants: borrowing TenantRegistry,
        _ limits: NodeLimits, now: Instant
    ) -> Bool {
        let (ref, tenant) = (session.ref, session.pointee.tenant)
        isEmpty = false
        var known = admitted[ref]
        if known == nil, waiting[ref] == nil {
            if let pool = poolOnArrival(size, budget(of: tenant, tenants, limits)) {
                known = charge(size, to: pool, of: tenant, tenants, now: now)
            } else {
                waiting.append(ref, of: tenant, size: size, now: now)
                load.countWaitingUploads(1)
                nextReview = min(nextReview, now + Self.pollInterval)
            }
        }
        guard var packet = known else { return false }
        if size - received < packet.missing {
            load.promise(size - received - packet.missing)
            packet.missing = size - received
            packet.progressedAt = now
        }
        nextReview = min(nextReview, now + Self.checkInterval)
        admitted[ref] = packet
        return true
    }

    /// While packets wait on any loop, a new one must leave the main pool open for them. A sender
    /// would otherwise take back the room that its previous packet has just released.
    private func poolOnArrival(_ size: Int, _ budget: UploadBudget) -> UploadBudget.Pool? {
        if budget.isMainOpen(after: load.hasWaitingUploads ? size : 0) { return .main }
        return budget.fitsBypass(size) ? .bypass : nil
    }

    private func budget(
        of tenant: TenantSlot, _ tenants: borrowing TenantRegistry, _ limits: NodeLimits
    ) -> UploadBudget {
        let record = tenants[tenant]
        let bypass = record.pointee.account[.bypassUploads]
        return UploadBudget(
            free: load.shares(limits).room(besideUploads: load.uploadBytes),
            own: UploadBudget.Bytes(
                main: record.pointee.account[.uploads] - bypass, bypass: bypass),
            quota: record.pointee.settings.totalSessionMemoryBytes)
    }

    private func charge(
        _ size: Int, to pool: UploadBudget.Pool, of tenant: TenantSlot,
        _ tenants: borrowing TenantRegistry, now: Instant
    ) -> Packet {
        load.chargeUpload(size, pool, to: tenants[tenant].pointee.account)
        load.promise(size)
        return Packet(tenant: tenant, size: size, pool: pool, missing: size, progressedAt: now)
    }

    /// Called when the packet is handled, or its connection closes.
    mutating func remove(_ session: SessionRef, _ tenants: borrowing TenantRegistry) {
        if let packet = admitted.removeValue(forKey: session) {
            load.promise(-packet.missing)
            load.chargeUpload(-packet.size, packet.pool, to: tenants[packet.tenant].pointee.account)
        } else if waiting.remove(session) {
            load.countWaitingUploads(-1)
        }
        isEmpty = admitted.isEmpty && waiting.isEmpty
    }

    /// Admits the waiting packets that fit, taking the tenants in rotation.
    mutating func admitWaiting(
        _ tenants: borrowing TenantRegistry, _ limits: NodeLimits, now: Instant
    ) -> [SessionRef] {
        var resumed: [SessionRef] = []
        var queue = exchange(&waiting, with: UploadQueue())
        queue.admit { entry, pool in
            let budget = budget(of: entry.tenant, tenants, limits)
            guard pool == .main ? budget.isMainOpen() : budget.fitsBypass(entry.size) else {
                return false
            }
            admitted[entry.session] = charge(
                entry.size, to: pool, of: entry.tenant, tenants, now: now)
            resumed.append(entry.session)
            return true
        }
        waiting = queue
        load.countWaitingUploads(-resumed.count)
        let interval = waiting.isEmpty ? Self.checkInterval : Self.pollInterval
        nextReview = isEmpty && !isWaitReported ? .distantFuture : now + interval
        return resumed
    }

    /// Starts a round of checks for closing. Returns an event if a long wait has begun or ended.
    mutating func reviewWaits(on worker: WorkerIndex, now: Instant) -> NodeEvent? {
        guard now >= nextWaitCheck else { return nil }
        nextWaitCheck = now + Self.checkInterval
        let entries = waiting.all
        if unchecked.isEmpty { unchecked = entries.map(\.session) }
        let oldest = entries.reduce(now) { min($0, $1.since) }
        let waited = Int((now - oldest) / .milliseconds(1))
        guard isWaitReported ? entries.isEmpty : waited >= Self.reportedWaitMilliseconds else {
            return nil
        }
        isWaitReported.toggle()
        let resource = "memory for uploads on loop \(worker.rawValue)"
        return isWaitReported
            ? .overloadStarted(
                resource: resource, value: waited, limit: Self.reportedWaitMilliseconds)
            : .overloadEnded(resource: resource)
    }

    /// The next waiting connections to check for closing.
    mutating func takeCloseChecks() -> [SessionRef] {
        var due: [SessionRef] = []
        while due.count < Self.closeChecksPerPoll, let session = unchecked.popLast() {
            if waiting[session] != nil { due.append(session) }
        }
        return due
    }

    /// Admits the waiting packet of a client that has closed, whatever the budget. All that it has
    /// sent is in the kernel, so the packet completes or fails at once.
    mutating func admitClosed(
        _ session: SessionRef, _ tenants: borrowing TenantRegistry, now: Instant
    ) {
        guard let entry = waiting[session], waiting.remove(session) else { return }
        load.countWaitingUploads(-1)
        admitted[session] = charge(entry.size, to: .main, of: entry.tenant, tenants, now: now)
    }

    /// The senders that hold memory for which others wait, and send nothing.
    mutating func silentSenders(now: Instant) -> [SessionRef] {
        guard load.hasWaitingUploads, now >= nextSilenceCheck else { return [] }
        nextSilenceCheck = now + Self.checkInterval
        return admitted.filter { $1.missing > 0 && now - $1.progressedAt >= Self.silenceMax }
            .keys.sorted { $0.index < $1.index }
    }

    /// For `Worker.checkInvariants`.
    var pausedConnections: [SessionRef] { waiting.all.map(\.session) }

    func findLeftovers(_ findings: inout Findings) {
        findings.expectNone(admitted.count + waiting.all.count, "uploads")
    }
}
