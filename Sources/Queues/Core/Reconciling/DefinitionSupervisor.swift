import Base
import Inbox
import NodeAPI
import Policy

/// Completes the changes that requests have left unfinished, and repairs the cluster after a
/// recovery or a restore:
///
/// ```
///   `QueueAudit` renews all routes --> every definition is in force --> `RepairRequest.finish`
/// ```
/// Until then, no node is ready and no publish is acknowledged. Every node has a supervisor, owned
/// by one thread. Only that of `RepairStatus.isSupervisor` acts, but two at once do no harm.
package struct DefinitionSupervisor {
    /// How often it asks for the status: usually, and while clients may be waiting for it.
    private static let interval = Duration.seconds(2)
    private static let urgentInterval = Duration.milliseconds(100)
    /// A reader that dies just after a deletion can leave an empty queue. An audit follows each
    /// change of the sinks after this time, by which such a reader has noticed or died.
    package static let auditDelay = Duration.seconds(30)

    package private(set) var status = RepairStatus()
    private var statusRequest: UInt32?
    private var statusDue = Instant.zero
    private var pool = ReconcilerPool()
    private var audit: ProcedureRun<QueueAudit>?
    private var auditDue = Instant.distantFuture
    private var sinksRevision: UInt64 = 0
    /// The revision of the configuration after the last audit.
    private var auditedRevision: UInt64 = 0
    private var finishDue = Instant.zero

    package init() {}

    /// Call it again by the returned time, or when a response has arrived.
    package mutating func poll(
        _ port: some RequestPort, _ configuration: StoredConfiguration, now: Instant,
        wallTime: WallTime
    ) -> Instant {
        pollStatus(port, now: now, wallTime: wallTime)
        guard status.isSupervisor else { return statusDue }
        scheduleAudit(configuration, now: now, wallTime: wallTime)
        var next = statusDue
        if let due = audit?.poll(port, configuration, now: now) {
            next = min(next, due)
            // The audit must see which partitions are lost before they are created again.
            if status.pending != nil { return next }
        } else if audit.take() != nil {
            auditedRevision = configuration.revision
        }
        if let due = pool.poll(port, configuration, now: now) { return min(next, due) }
        if let pending = status.pending, configuration.revision >= auditedRevision, now >= finishDue
        {
            port.forget(port.post(.repair(.finish(generation: pending))))
            finishDue = now + Self.interval
        }
        return next
    }

    private mutating func pollStatus(_ port: some RequestPort, now: Instant, wallTime: WallTime) {
        if let new = statusRequest.flatMap(port.take)?.bytes.flatMap(RepairStatus.init) {
            if new.isSupervisor != status.isSupervisor || new.pending != status.pending {
                // A finished repair has just seen every definition in force.
                if new.pending != nil || !new.isSupervisor { pool.reset(port) }
                audit?.cancel(port)
                audit = new.pending.map { _ in
                    ProcedureRun(QueueAudit(new.mode, wallTime: wallTime))
                }
                sinksRevision = 0
            }
            status = new
            statusDue = now + (new.isReady ? Self.interval : Self.urgentInterval)
        }
        guard now >= statusDue else { return }
        if let statusRequest { port.forget(statusRequest) }
        statusRequest = port.post(.repair(.status))
        statusDue = now + Self.interval
    }

    private mutating func scheduleAudit(
        _ configuration: StoredConfiguration, now: Instant, wallTime: WallTime
    ) {
        if sinksRevision != configuration.revision(of: .connector) {
            sinksRevision = configuration.revision(of: .connector)
            auditDue = now + Self.auditDelay
        }
        guard status.canAudit, audit == nil, now >= auditDue else { return }
        audit = ProcedureRun(QueueAudit(.routine, wallTime: wallTime))
        auditDue = .distantFuture
    }
}
