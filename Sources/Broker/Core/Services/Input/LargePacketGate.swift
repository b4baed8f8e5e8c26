import Base

/// Bounds the large packets that are between their last byte and their acknowledgement. Each is
/// copied a few times meanwhile.
///
/// ```
///   complete -> waiting -> cleared -> in progress -> released
/// ```
/// A connection is not read while its packet waits, and `Uploads` still has that packet. Owned by
/// one worker. Invariant: when no packet is in progress, only `LargeMessagePace` delays the next.
///
/// A packet that fits may pass one of another tenant that does not. Once as many bytes have passed
/// a packet as it has itself, all wait for it.
struct LargePacketGate {
    /// Whether a packet may start behind the bytes that are ahead of it.
    typealias Fits = (_ size: Int, _ ahead: Int) -> Bool

    /// Packets up to this size pass freely.
    static var smallBytesMax: Int { 256 << 10 }
    /// The maximum bytes in progress on one worker. This is well below the amount that ranges and
    /// links queue before they reject messages.
    static let inProgressBytesMax = 16 << 20
    /// The packets in progress on a node take at most this fraction of `limits.memory`, because
    /// each has several copies.
    private static var memoryDivisor: Int { 64 }
    /// The longest time that a packet counts as in progress. A publish that takes longer is waiting
    /// for a subscriber, and must not hold up other publishers.
    static let inProgressTimeMax = Duration.seconds(2)
    /// How often the packets in progress are checked.
    static let pollInterval = Duration.milliseconds(10)

    /// The number of copies of one message that can go to the same worker, for its sessions, ranges
    /// and groups.
    static var copiesPerWorker: Int { 4 }

    private var waiting = TenantRotation<SessionRef>()
    private var packets: [SessionRef: (size: Int, passedBytes: Int, isCleared: Bool)] = [:]
    private var inProgress: [(session: SessionRef, size: Int, until: Instant)] = []
    /// The total size of the packets in `inProgress` and of those that are cleared.
    private var inProgressBytes = 0
    /// The bytes of large messages that the ranges were committing at the last review. They delay
    /// further packets also after `inProgressTimeMax`, because the node itself is then behind.
    private var committingBytes = 0
    /// The size of the largest recently routed message, and the instant until which it counts
    /// towards `mailAllowance`.
    private var routed = (size: 0, until: Instant.zero)
    /// When `review` is next needed.
    private(set) var nextReview = Instant.distantFuture

    var isEmpty: Bool { waiting.isEmpty && inProgress.isEmpty }

    /// The bytes that each of a node's workers may have in progress.
    static func bytesMax(_ limits: NodeLimits, workers: Int) -> Int {
        guard limits.memory > 0 else { return inProgressBytesMax }
        return min(limits.memory / memoryDivisor / workers, inProgressBytesMax)
    }

    /// Returns true if a complete packet may be handled. Otherwise its connection must pause until
    /// `review` returns it.
    mutating func admit(_ session: SessionHandle, size: Int, now: Instant, fits: Fits) -> Bool {
        requestReview(now: now)
        guard packets[session.ref]?.isCleared ?? (waiting.isEmpty && takeTurn(size, fits)) else {
            if packets.updateValue((size, 0, false), forKey: session.ref) == nil {
                waiting.append(session.ref, for: session.pointee.tenant)
            }
            return false
        }
        packets[session.ref] = nil
        inProgress.append((session.ref, size, now + Self.inProgressTimeMax))
        return true
    }

    mutating func requestReview(now: Instant) {
        nextReview = min(nextReview, now + Self.pollInterval)
    }

    /// Releases finished packets, and returns the connections whose packets fit now.
    mutating func review(
        now: Instant, committing: @autoclosure () -> Int, fits: Fits, isBusy: (SessionRef) -> Bool
    ) -> [SessionRef] {
        guard releaseFinished(now, isBusy) || now >= nextReview else { return [] }
        committingBytes = committing()
        var cleared: [SessionRef] = []
        var line = exchange(&waiting, with: TenantRotation())
        while let session = takeNext(from: &line, fits) {
            packets[session]?.isCleared = true
            cleared.append(session)
        }
        waiting = line
        nextReview = isEmpty ? .distantFuture : now + Self.pollInterval
        return cleared
    }

    private mutating func takeNext(from line: inout TenantRotation<SessionRef>, _ fits: Fits)
        -> SessionRef?
    {
        let oldest = line.oldestElements
        let overdue = oldest.first { packets[$0].map { $0.passedBytes >= $0.size } == true }
        let next = line.nextElement { session in
            guard let packet = packets[session] else { return true }
            return (overdue ?? session) == session && takeTurn(packet.size, fits)
        }
        guard let next, let size = packets[next]?.size else { return next }
        // The tenants before it in the rotation were passed over.
        for passed in oldest.prefix(while: { $0 != next }) where overdue == nil {
            packets[passed]?.passedBytes += size
        }
        return next
    }

    /// Records that a large message is being sent to its receivers.
    mutating func recordRouted(size: Int, now: Instant) {
        guard size >= routed.size || now >= routed.until else { return }
        routed = (size, now + Self.inProgressTimeMax)
    }

    /// Extra bytes allowed in the mail to another worker, so that the copies of one large message
    /// do not make that worker look overloaded.
    func mailAllowance(now: Instant) -> Int {
        now < routed.until ? Self.copiesPerWorker * routed.size : 0
    }

    /// Drops the packet of a connection that has closed.
    mutating func remove(_ session: SessionRef) {
        guard !packets.isEmpty, let packet = packets.removeValue(forKey: session) else { return }
        if packet.isCleared { inProgressBytes -= packet.size }
    }

    private mutating func releaseFinished(_ now: Instant, _ isBusy: (SessionRef) -> Bool) -> Bool {
        var released = 0
        inProgress.removeAll { entry in
            guard now >= entry.until || !isBusy(entry.session) else { return false }
            released += entry.size
            return true
        }
        inProgressBytes -= released
        return released > 0
    }

    private mutating func takeTurn(_ size: Int, _ fits: Fits) -> Bool {
        guard fits(size, max(inProgressBytes, committingBytes)) else { return false }
        inProgressBytes += size
        return true
    }

    /// For `Worker.checkInvariants`. It may include connections that have closed.
    var pausedConnections: [SessionRef] { waiting.all }

    func checkInvariants(_ findings: inout Findings) {
        let cleared = packets.values.reduce(0) { $0 + ($1.isCleared ? $1.size : 0) }
        findings.expectCount(
            inProgressBytes, is: inProgress.reduce(cleared) { $0 + $1.size },
            "bytes of large packets")
    }

    func findLeftovers(_ findings: inout Findings) {
        findings.expectNone(packets.count + inProgress.count, "large packets")
    }
}
