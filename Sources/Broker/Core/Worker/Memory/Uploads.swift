import Base
import Policy

/// The packets that one worker's clients have begun to send, and the memory that they will need.
///
/// A packet is charged to its tenant at its full size before more of it is read, so one that is
/// admitted can finish. Until then, its rest stays in the sender's socket. Holds at most one packet
/// for each connection.
struct Uploads {
    /// A smaller packet is part of a connection's fixed cost.
    static var bytesMin: Int { 4 << 10 }
    /// How long a sender may send nothing while other packets wait. It outlasts
    /// several retransmissions on a mobile link.
    static var silenceMax: Duration { .seconds(20) }
    /// How often waiting packets check for memory that other workers have released.
    private static var pollInterval: Duration { .milliseconds(10) }
    private static var silenceCheckInterval: Duration { .seconds(1) }

    private struct Packet {
        let tenant: TenantSlot
        let size: Int
        /// The bytes that have not arrived, or nil until the packet is admitted.
        var missing: Int?
        var progressedAt: Instant
    }

    private let load: NodeLoad
    private var packets: [SessionRef: Packet] = [:]
    private var waiting = TenantRotation<SessionRef>()
    private var nextSilenceCheck = Instant.zero
    private(set) var nextReview = Instant.distantFuture

    init(_ load: NodeLoad) { self.load = load }

    var isEmpty: Bool { packets.isEmpty }

    /// Returns false if the connection must pause until `admitWaiting` returns it.
    mutating func admit(
        _ session: SessionHandle, size: Int, received: Int, _ tenants: borrowing TenantRegistry,
        _ limits: NodeLimits, now: Instant
    ) -> Bool {
        let (ref, tenant) = (session.ref, session.pointee.tenant)
        let known = packets[ref]
        var packet = known ?? Packet(tenant: tenant, size: size, progressedAt: now)
        if known == nil, !charge(&packet, passesOthers: waiting.contains(tenant), tenants, limits) {
            waiting.append(ref, for: tenant)
            load.countWaitingUploads(1)
            nextReview = min(nextReview, now + Self.pollInterval)
        }
        if let missing = packet.missing, size - received < missing {
            load.promise(size - received - missing)
            packet.missing = size - received
            packet.progressedAt = now
        }
        nextReview = min(nextReview, now + Self.silenceCheckInterval)
        packets[ref] = packet
        return packet.missing != nil
    }

    /// The larger a packet, the more its tenant's other uploads count against it. Large packets
    /// thus leave room in which smaller ones can pass them.
    private static func weigh(_ bytes: Int, against size: Int) -> Int {
        func bits(_ size: Int) -> Int { Int.bitWidth - size.leadingZeroBitCount }
        return bytes * bits(size) / bits(bytesMin)
    }

    private func charge(
        _ packet: inout Packet, passesOthers: Bool = false, _ tenants: borrowing TenantRegistry,
        _ limits: NodeLimits
    ) -> Bool {
        let record = tenants[packet.tenant]
        let own = Self.weigh(
            record.pointee.account[.uploads], against: packet.size * (passesOthers ? 2 : 1))
        let quota = record.pointee.settings.totalSessionMemoryBytes
        let fitsQuota = quota == 0 || own == 0 || own + packet.size <= quota
        // A packet of any allowed size passes when it is alone.
        guard fitsQuota,
            load.shares(limits).hasRoom(forUploads: own + packet.size)
                || own == 0 && !load.hasUploads
        else { return false }
        load.charge(packet.size, .uploads, to: record.pointee.account)
        load.promise(packet.size)
        packet.missing = packet.size
        return true
    }

    /// Called when the packet is handled, or its connection closes.
    mutating func remove(_ session: SessionRef, _ tenants: borrowing TenantRegistry) {
        guard let packet = packets.removeValue(forKey: session), let missing = packet.missing else {
            return
        }
        load.promise(-missing)
        load.charge(-packet.size, .uploads, to: tenants[packet.tenant].pointee.account)
    }

    /// Admits the waiting packets that fit, taking the tenants in rotation.
    mutating func admitWaiting(
        _ tenants: borrowing TenantRegistry, _ limits: NodeLimits, now: Instant
    ) -> [SessionRef] {
        var admitted: [SessionRef] = []
        let waitingBefore = waiting.count
        var line = exchange(&waiting, with: TenantRotation())
        var hasMore = true
        while hasMore {
            let next = line.nextElement { ref in
                guard var packet = packets[ref], packet.missing == nil else { return true }
                guard charge(&packet, tenants, limits) else { return false }
                packet.progressedAt = now
                packets[ref] = packet
                admitted.append(ref)
                return true
            }
            hasMore = next != nil
        }
        load.countWaitingUploads(line.count - waitingBefore)
        waiting = line
        let interval = waiting.isEmpty ? Self.silenceCheckInterval : Self.pollInterval
        nextReview = packets.isEmpty ? .distantFuture : now + interval
        return admitted
    }

    /// The senders that hold memory for which others wait, and send nothing.
    mutating func silentSenders(now: Instant) -> [SessionRef] {
        guard load.hasWaitingUploads, now >= nextSilenceCheck else { return [] }
        nextSilenceCheck = now + Self.silenceCheckInterval
        return packets.filter { $1.missing ?? 0 > 0 && now - $1.progressedAt >= Self.silenceMax }
            .keys.sorted { $0.index < $1.index }
    }

    /// For `Worker.checkInvariants`. It may include connections that have closed.
    var pausedConnections: [SessionRef] { waiting.all }

    func findLeftovers(_ findings: inout Findings) {
        findings.expectNone(packets.count, "uploads")
    }
}
