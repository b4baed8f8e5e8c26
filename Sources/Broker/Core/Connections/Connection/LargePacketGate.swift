import Base

/// Bounds the memory that large packets use between their first byte and their acknowledgement.
///
/// ```
///   awaitingMemory -> receiving -> awaitingTurn -> cleared -> in progress -> released
///                     \------------- reserved in the node's budget -------------/
/// ```
/// A connection is not read while its packet awaits memory or its turn, so the rest of the packet
/// stays in the sender's socket. Owned by one worker; `NodeLoad` holds the sum of all workers'
/// reservations. Holds at most one incomplete packet per connection. Invariant: one packet is
/// always admitted when nothing is reserved, so a packet of any allowed size passes under any
/// budget.
struct LargePacketGate {
    /// Packets up to this size need no reservation.
    static var smallBytesMax: Int { 256 << 10 }
    /// Large packets may reserve `limits.memory` divided by this number. Each packet is copied a
    /// few times while it is processed.
    static let memoryDivisor = 16
    /// The budget when the node's memory size is not known.
    static let fallbackBudget = 256 << 20
    /// Packets up to this size may exceed the budget by a quarter, so that huge packets cannot
    /// starve them.
    static let mediumBytesMax = 1 << 20
    /// The maximum bytes in progress on one worker. This is well below the amount that ranges and
    /// links queue before they reject messages.
    static let inProgressBytesMax = 16 << 20
    /// The longest time that a packet counts as in progress. A publish that takes longer is waiting
    /// for a subscriber, and must not hold up other publishers.
    static let inProgressTimeMax = Duration.seconds(2)
    /// While other packets await memory, a packet with a reservation must receive this many bytes
    /// per `progressTime`.
    static let progressBytesMin = 64 << 10
    static let progressTime = Duration.seconds(5)
    /// How often waiting packets check for memory that other workers have released.
    static let pollInterval = Duration.milliseconds(10)

    /// The number of copies of one message that can go to the same worker, for its sessions, ranges
    /// and groups.
    static var copiesPerWorker: Int { 4 }

    private static let reservedCell = 0
    private static let waitingCell = 1

    private enum Phase {
        case awaitingMemory
        case receiving
        case awaitingTurn
        case cleared
    }

    private struct Packet {
        var size: Int
        var phase: Phase
        /// The bytes received when the packet last made enough progress. `progressedAt` is when
        /// that was.
        var received = 0
        var progressedAt: Instant
    }

    private let load: NodeLoad
    private var packets: [SessionRef: Packet] = [:]
    /// The keys of `packets` in order of arrival.
    private var order: [SessionRef] = []
    private var inProgress: [(session: SessionRef, size: Int, until: Instant)] = []
    /// The total size of the packets in `inProgress` and of those in the `cleared` phase.
    private var inProgressBytes = 0
    /// The bytes of large messages that the ranges were committing at the last review. They delay
    /// further packets also after `inProgressTimeMax`, because the node itself is then behind.
    private var committingBytes = 0
    /// The size of the largest recently routed message, and the instant until which it counts
    /// towards `mailAllowance`.
    private var routed = (size: 0, until: Instant.zero)
    /// When `review` is next needed.
    private(set) var nextReview = Instant.distantFuture

    init(_ load: NodeLoad) { self.load = load }

    var isEmpty: Bool { order.isEmpty && inProgress.isEmpty }

    /// The number of bytes that all workers together may reserve.
    static func budget(_ limits: NodeLimits, _ pressure: MemoryPressure) -> Int {
        guard pressure == .none else { return 0 }
        return limits.memory == 0 ? fallbackBudget : limits.memory / memoryDivisor
    }

    /// Called when a connection has `received` bytes of a large packet. Returns true if the
    /// connection may keep reading or handle the complete packet. Returns false if it must pause
    /// until `review` resumes it.
    mutating func admit(
        _ session: SessionRef, size: Int, received: Int, budget: Int, now: Instant
    ) -> Bool {
        var packet = packets[session] ?? begin(session, size, budget, now)
        if received >= packet.received + Self.progressBytesMin {
            (packet.received, packet.progressedAt) = (received, now)
        }
        if packet.phase == .receiving, received >= size {
            packet.phase = takeTurn(size) ? .cleared : .awaitingTurn
        }
        packets[session] = packet
        if packet.phase == .cleared {
            forget(session)
            inProgress.append((session, size, now + Self.inProgressTimeMax))
        }
        nextReview = min(nextReview, now + Self.pollInterval)
        return packet.phase == .receiving || packet.phase == .cleared
    }

    private mutating func begin(
        _ session: SessionRef, _ size: Int, _ budget: Int, _ now: Instant
    ) -> Packet {
        order.append(session)
        if !areOthersWaiting, reserve(size, budget) {
            return Packet(size: size, phase: .receiving, progressedAt: now)
        }
        load.largePacketCells.add(Self.waitingCell, 1)
        return Packet(size: size, phase: .awaitingMemory, progressedAt: now)
    }

    /// Releases the reservations of finished packets and admits the waiting packets that fit.
    /// Returns the connections to resume, and the stalled ones, which make no progress while
    /// holding memory that others need.
    mutating func review(
        budget: Int, now: Instant, committing: @autoclosure () -> Int,
        isBusy: (SessionRef) -> Bool, isPaused: (SessionRef) -> Bool
    ) -> (resumed: [SessionRef], stalled: [SessionRef]) {
        let hasReleased = releaseFinished(now, isBusy)
        guard hasReleased || now >= nextReview else { return ([], []) }
        committingBytes = committing()
        var resumed: [SessionRef] = []
        var stalled: [SessionRef] = []
        var needsPolling = !inProgress.isEmpty
        for session in order {
            guard var packet = packets[session] else { continue }
            if advance(&packet, budget, now) {
                resumed.append(session)
            } else if packet.phase != .receiving {
                needsPolling = true
            } else if isPaused(session) {
                packet.progressedAt = now
            } else if now - packet.progressedAt >= Self.progressTime, areOthersWaiting {
                stalled.append(session)
            }
            packets[session] = packet
        }
        nextReview =
            isEmpty ? .distantFuture : now + (needsPolling ? Self.pollInterval : .seconds(1))
        return (resumed, stalled)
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
        guard let packet = packets[session] else { return }
        forget(session)
        if packet.phase == .awaitingMemory {
            load.largePacketCells.subtract(Self.waitingCell, 1)
            return
        }
        if packet.phase == .cleared { inProgressBytes -= packet.size }
        load.largePacketCells.subtract(Self.reservedCell, UInt64(packet.size))
    }

    private var areOthersWaiting: Bool { load.largePacketCells.load(Self.waitingCell) > 0 }

    /// Moves a waiting packet to its next phase if there is room for it now. Returns whether it
    /// did.
    private mutating func advance(_ packet: inout Packet, _ budget: Int, _ now: Instant) -> Bool {
        if packet.phase == .awaitingMemory, reserve(packet.size, budget) {
            load.largePacketCells.subtract(Self.waitingCell, 1)
            (packet.phase, packet.progressedAt) = (.receiving, now)
            return true
        }
        guard packet.phase == .awaitingTurn, takeTurn(packet.size) else { return false }
        packet.phase = .cleared
        return true
    }

    private mutating func releaseFinished(_ now: Instant, _ isBusy: (SessionRef) -> Bool) -> Bool {
        var released = 0
        inProgress.removeAll { entry in
            guard now >= entry.until || !isBusy(entry.session) else { return false }
            released += entry.size
            return true
        }
        guard released > 0 else { return false }
        inProgressBytes -= released
        load.largePacketCells.subtract(Self.reservedCell, UInt64(released))
        return true
    }

    private func reserve(_ size: Int, _ budget: Int) -> Bool {
        let limit = size <= Self.mediumBytesMax ? budget + budget / 4 : budget
        let before = Int(load.largePacketCells.add(Self.reservedCell, UInt64(size)))
        if before == 0 || before + size <= limit { return true }
        load.largePacketCells.subtract(Self.reservedCell, UInt64(size))
        return false
    }

    private mutating func takeTurn(_ size: Int) -> Bool {
        let ahead = max(inProgressBytes, committingBytes)
        guard ahead == 0 || ahead + size <= Self.inProgressBytesMax else { return false }
        inProgressBytes += size
        return true
    }

    private mutating func forget(_ session: SessionRef) {
        packets[session] = nil
        order.removeAll { $0 == session }
    }
}
