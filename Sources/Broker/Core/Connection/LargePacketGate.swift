import Base

/// Bounds the memory that large packets take between their first byte and their acknowledgement.
///
/// ```
///  awaitingMemory -> receiving -> awaitingTurn -> cleared -> in progress -> released
///                    \------------- reserved in the node's budget -------------/
/// ```
/// A connection is not read while its packet awaits memory or its turn, so the rest of the packet
/// stays in the sender's socket. Owned by one worker; the reservations of all workers add up in
/// `NodeLoad`. Holds at most one incomplete packet per connection. Invariant: one packet is always
/// admitted when nothing is reserved, so any allowed size passes under any budget.
struct LargePacketGate {
    /// Packets up to this size need no reservation.
    static var smallBytesMax: Int { 256 << 10 }
    /// The part of `limits.memory` for large packets. Each is copied a few times on its way.
    static let memoryDivisor = 16
    /// The budget where the node's memory is not known.
    static let fallbackBudget = 256 << 20
    /// Packets up to this size may exceed the budget by a quarter: huge ones cannot starve them.
    static let mediumBytesMax = 1 << 20
    /// Bytes in progress on one worker; well below what ranges and links queue before they refuse.
    static let inProgressBytesMax = 16 << 20
    /// A publish that takes longer waits for a subscriber, and must not hold up other publishers.
    static let inProgressTimeMax = Duration.seconds(2)
    /// While others await memory, a reservation must receive so many bytes in `progressTime`.
    static let progressBytesMin = 64 << 10
    static let progressTime = Duration.seconds(5)
    /// How often waiting packets look for memory that other workers have released.
    static let pollInterval = Duration.milliseconds(10)

    /// Copies of one message that go to the same worker: for its sessions, ranges and groups.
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
        /// Bytes received when it last made enough progress, and when that was.
        var received = 0
        var progressedAt: Instant
    }

    private let load: NodeLoad
    private var packets: [SessionRef: Packet] = [:]
    /// The keys of `packets` in order of arrival.
    private var order: [SessionRef] = []
    private var inProgress: [(session: SessionRef, size: Int, until: Instant)] = []
    /// Bytes of `inProgress` and of cleared packets.
    private var inProgressBytes = 0
    /// The largest message that was routed lately, and until when it counts.
    private var routed = (size: 0, until: Instant.zero)
    /// When `review` is next needed.
    private(set) var nextReview = Instant.distantFuture

    init(_ load: NodeLoad) { self.load = load }

    var isEmpty: Bool { order.isEmpty && inProgress.isEmpty }

    /// Bytes that all workers together may reserve.
    static func budget(_ limits: NodeLimits, _ pressure: MemoryPressure) -> Int {
        guard pressure == .none else { return 0 }
        return limits.memory == 0 ? fallbackBudget : limits.memory / memoryDivisor
    }

    /// A connection has `received` bytes of a large packet. Returns true if it may read on, or
    /// handle the complete packet; false if it must pause until `review` resumes it.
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

    /// Releases what is done and admits what fits. Returns the connections to resume, and those
    /// that hold memory which others need, without making progress.
    mutating func review(
        budget: Int, now: Instant, isBusy: (SessionRef) -> Bool, isPaused: (SessionRef) -> Bool
    ) -> (resumed: [SessionRef], stalled: [SessionRef]) {
        let hasReleased = releaseFinished(now, isBusy)
        guard hasReleased || now >= nextReview else { return ([], []) }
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

    /// A large message is being sent to its receivers.
    mutating func recordRouted(size: Int, now: Instant) {
        guard size >= routed.size || now >= routed.until else { return }
        routed = (size, now + Self.inProgressTimeMax)
    }

    /// Extra room in the mail to another worker, so that the copies of one large message do not
    /// make that worker look overloaded.
    func mailAllowance(now: Instant) -> Int {
        now < routed.until ? Self.copiesPerWorker * routed.size : 0
    }

    /// The connection has ended.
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

    /// Ends the wait of a packet if there is room for it now.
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
        guard inProgressBytes == 0 || inProgressBytes + size <= Self.inProgressBytesMax else {
            return false
        }
        inProgressBytes += size
        return true
    }

    private mutating func forget(_ session: SessionRef) {
        packets[session] = nil
        order.removeAll { $0 == session }
    }
}
