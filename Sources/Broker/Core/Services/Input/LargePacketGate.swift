import Base

/// Lets a complete large packet pass once the pool `uploads` of `LargeMemory` has room for it.
///
/// ```
///   read, charged to `Uploads` -> waiting -> cleared -> a record in the pool -> stored, delivered
/// ```
/// A packet enters the pool only when it is complete, so a sender that stalls holds none of it. A
/// connection is not read while its packet waits, and `Uploads` still has that packet. Owned by one
/// worker. Tenants take turns.
struct LargePacketGate {
    private var waiting = TenantRotation<SessionRef>()
    private var sizes: [SessionRef: Int] = [:]
    /// When the packet that is next became so. The loop that has waited longest goes first.
    private var waitingSince = Instant.zero
    /// The packets whose connections are about to be read again.
    private var cleared: [(session: SessionRef, admission: LargeMemory.Admission)] = []
    /// That of the packet that is being handled, until it has its record.
    private var current: LargeMemory.Admission?

    var isEmpty: Bool { waiting.isEmpty && cleared.isEmpty }

    /// Returns true if the packet may be handled. Otherwise its connection must pause until
    /// `review` returns it. `review` must follow in both cases.
    mutating func admit(_ session: SessionHandle, size: Int, _ memory: LargeMemory, now: Instant)
        -> Bool
    {
        current = nil
        if let index = cleared.firstIndex(where: { $0.session == session.ref }) {
            current = cleared.remove(at: index).admission
        } else if waiting.isEmpty {
            waitingSince = now
            current = memory.reserve(size, in: .uploads, waitingSince: now, now: now)
        }
        if current == nil, sizes.updateValue(size, forKey: session.ref) == nil {
            waiting.append(session.ref, for: session.pointee.tenant)
        }
        return current != nil
    }

    /// The record of the packet that is being handled has been charged.
    mutating func finishCurrent() { current = nil }

    /// Returns the connections whose packets fit now. One that is still paused for another reason
    /// loses its place, because its client could keep it for any time.
    mutating func review(_ memory: LargeMemory, now: Instant, isPaused: (SessionRef) -> Bool)
        -> [SessionRef]
    {
        current = nil
        cleared.removeAll { isPaused($0.session) }
        waiting.dropOldest { [sizes] in sizes[$0] == nil }
        var resumed: [SessionRef] = []
        while let next = waiting.oldestElements.first {
            if let size = sizes[next] {
                guard
                    let admission = memory.reserve(
                        size, in: .uploads, waitingSince: waitingSince, now: now)
                else { break }
                sizes[next] = nil
                cleared.append((next, admission))
                resumed.append(next)
                waitingSince = now
            }
            _ = waiting.next()
        }
        return resumed
    }

    /// Drops the packet of a connection that has closed.
    @inline(__always)
    mutating func remove(_ session: SessionRef) {
        guard !isEmpty else { return }
        sizes[session] = nil
        cleared.removeAll { $0.session == session }
    }

    /// For `Worker.checkInvariants`. It may include connections that have closed.
    var pausedConnections: [SessionRef] { waiting.all }

    func findLeftovers(_ findings: inout Findings) {
        findings.expectNone(sizes.count + cleared.count, "large packets")
    }
}
