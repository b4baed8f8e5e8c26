import Base
import Policy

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
    private var packets: [SessionRef: (size: Int, tenant: TenantSlot)] = [:]
    /// When the packet that is next became so. The loop that has waited longest goes first.
    private var waitingSince = Instant.zero
    /// The packets whose connections are about to be read again.
    private var cleared: [(session: SessionRef, admission: LargeMemory.Admission)] = []
    /// That of the packet that is being handled, until it has its record.
    private var current: LargeMemory.Admission?

    var isEmpty: Bool { waiting.isEmpty && cleared.isEmpty }

    /// Returns true if the packet may be handled. Otherwise its connection must pause until
    /// `review` returns it. `review` must follow in both cases. The tenants `held` must wait.
    mutating func admit(
        _ session: SessionHandle, size: Int, _ memory: LargeMemory, held: [TenantSlot], now: Instant
    ) -> Bool {
        current = nil
        if let index = cleared.firstIndex(where: { $0.session == session.ref }) {
            current = cleared.remove(at: index).admission
        } else if waiting.isEmpty, !held.contains(session.pointee.tenant) {
            waitingSince = now
            current = memory.reserve(size, in: .uploads, waitingSince: now, now: now)
        }
        let tenant = session.pointee.tenant
        if current == nil, packets.updateValue((size, tenant), forKey: session.ref) == nil {
            waiting.append(session.ref, for: tenant)
        }
        return current != nil
    }

    /// The record of the packet that is being handled has been charged.
    mutating func finishCurrent() { current = nil }

    /// Returns the connections whose packets fit now. One that is still paused for another reason
    /// loses its place, because its client could keep it for any time.
    mutating func review(
        _ memory: LargeMemory, held: [TenantSlot], now: Instant, isPaused: (SessionRef) -> Bool
    ) -> [SessionRef] {
        current = nil
        cleared.removeAll { isPaused($0.session) }
        var resumed: [SessionRef] = []
        while true {
            waiting.dropOldest { [packets] in packets[$0] == nil }
            let first = waiting.oldestElements.first { next in
                packets[next].map { !held.contains($0.tenant) } == true
            }
            guard let next = first, let packet = packets[next],
                let admission = memory.reserve(
                    packet.size, in: .uploads, waitingSince: waitingSince, now: now)
            else { return resumed }
            packets[next] = nil
            _ = waiting.next { $0 == packet.tenant }
            cleared.append((next, admission))
            resumed.append(next)
            waitingSince = now
        }
    }

    /// Drops the packet of a connection that has closed.
    @inline(__always)
    mutating func remove(_ session: SessionRef) {
        guard !isEmpty else { return }
        packets[session] = nil
        cleared.removeAll { $0.session == session }
    }

    /// For `Worker.checkInvariants`. It may include connections that have closed.
    var pausedConnections: [SessionRef] { waiting.all }

    func findLeftovers(_ findings: inout Findings) {
        findings.expectNone(packets.count + cleared.count, "large packets")
    }
}
