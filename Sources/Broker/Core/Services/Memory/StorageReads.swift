import Base
import Policy

/// Paces the reads of stored backlogs, so that a returning fleet does not fetch all of them at
/// once.
///
/// A read counts against its tenant's window from the grant of credit to the first push. While the
/// tenant's memory is full, its sessions wait, and their messages stay on disk. Owned by one
/// worker. A connection waits at most once for each of the two.
struct StorageReads {
    /// A smaller backlog is not paced.
    static var bytesMin: Int { 16 << 10 }
    /// A smaller backlog fits in a socket's buffer, and does not wait for memory.
    static var socketBytes: Int { 256 << 10 }

    private var windows = TenantWindows<SessionRef>(limit: WorkerLimits.storageReadBytesMax)
    private var charges: [SessionRef: WindowCharge] = [:]
    private var waiting: Set<SessionRef> = []
    private var waitingForMemory: Set<SessionRef> = []
    private var withoutMemory = TenantRotation<SessionRef>()

    var hasWaiters: Bool { windows.hasWaiters || !withoutMemory.isEmpty }

    @inline(__always)
    func nextDeadline(now: Instant) -> Instant { windows.nextDeadline(now: now) }

    /// Returns false if the session has to wait for its turn.
    mutating func begin(_ bytes: Int, _ session: SessionHandle, now: Instant) -> Bool {
        let tenant = session.pointee.tenant
        end(session)
        guard windows.hasRoom(tenant) else {
            if waiting.insert(session.ref).inserted {
                windows.wait(session.ref, of: tenant, now: now)
            }
            return false
        }
        charges[session.ref] = windows.charge(bytes, to: tenant)
        return true
    }

    @inline(__always)
    mutating func end(_ session: SessionHandle) {
        if !charges.isEmpty, var charge = charges.removeValue(forKey: session.ref) {
            windows.release(&charge)
        }
    }

    mutating func waitForMemory(_ session: SessionHandle) {
        if waitingForMemory.insert(session.ref).inserted {
            withoutMemory.append(session.ref, for: session.pointee.tenant)
        }
    }

    /// Removes and returns a session that may try again.
    mutating func next(now: Instant, isFull: (TenantSlot) -> Bool) -> SessionRef? {
        if let next = windows.next(now: now) { return waiting.remove(next) }
        return withoutMemory.next { !isFull($0) }.flatMap { waitingForMemory.remove($0.element) }
    }

    func findLeftovers(_ findings: inout Findings) {
        findings.expectNone(waitingForMemory.count, "reads that wait for memory")
        windows.findLeftovers(of: "reads of backlogs", &findings)
    }
}
