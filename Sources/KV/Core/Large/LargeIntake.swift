import Base

/// Fetches the large records that other loops have offered, each once its memory is charged.
///
/// ```
///   source                              intake
///     offer (name, size) ------------>  waits for its pool
///     <--------- largeWanted (no bytes) every `noticeInterval` meanwhile
///     <--------- largeWanted (a window) once the record is allocated
///     largePart, largePart, ... ----->  and so on, until the record is complete
/// ```
/// A source has one window in transit at most, which may span several records. Its size follows the
/// link's bandwidth, so other frames wait only a moment. The source keeps no state, and any frame
/// may be lost or repeated. The records of one source get memory in the order of their offers.
///
/// A slow transfer must leave a full pool. It continues in `slowArrivals`, or starts again once
/// that has room.
///
/// Owned by one loop, which must call `advance` by `nextDeadline`. Bounded by `offersMax`.
package struct LargeIntake<Item> {
    /// A record that a source has, and what the owner needs once it has arrived.
    package struct Offer {
        package let name: LargeName
        package let source: WorkerAddress
        package let size: Int
        /// The bytes before the offered ones in the record, which the owner fills.
        package let headroom: Int
        package var item: Item

        package init(
            _ name: LargeName, from source: WorkerAddress, size: Int, headroom: Int = 0, item: Item
        ) {
            self.name = name
            self.source = source
            self.size = size
            self.headroom = headroom
            self.item = item
        }
    }

    private struct Transfer {
        var offer: Offer
        let offeredAt: Instant
        /// Nil while the offer waits.
        var record: LargeRecord?
        /// When the record was allocated.
        var startedAt = Instant.zero
        /// Whether the record belongs in the pool `slowArrivals`.
        var isSlow = false
        var received = 0
        var windowEnd = 0
        /// When the last `LargeWanted` was sent.
        var askedAt: Instant

        var isAwaited: Bool { received < windowEnd }
    }

    /// The request of one window from a source.
    private struct Round {
        let askedAt: Instant
        /// When the source last sent a part, or was first asked.
        var heardAt: Instant
        var firstPartAt: Instant?
        let fillsWindow: Bool
    }

    package static var offersMax: Int { 4_096 }
    /// Shorter than the time after which a proposer doubts its leader.
    private static var noticeInterval: Duration { .milliseconds(200) }
    /// A window is requested again after this much silence.
    private static var retryTime: Duration { .milliseconds(500) }
    /// A source that is silent for this long loses all of its offers.
    private static var silenceMax: Duration { .seconds(5) }
    /// A window is doubled if its parts arrive within this time, and halved if they take four
    /// times as long. The time until the first part does not count, because that is latency.
    private static var windowTime: Duration { .milliseconds(50) }
    /// A transfer that has lasted this long is slow, if its pace makes it exceed `transferTimeMax`.
    private static var patience: Duration { .seconds(1) }
    private static var transferTimeMax: Duration { .seconds(4) }
    /// The sources whose windows are remembered.
    private static var windowsMax: Int { 1_024 }

    private let pool: LargeMemory.Pool
    private let node: NodeID
    /// In the order of their offers.
    private var transfers: [Transfer] = []
    private var rounds: [WorkerAddress: Round] = [:]
    private var windows: [NodeID: Int] = [:]
    package private(set) var nextDeadline = Instant.distantFuture

    /// `node` is the owner's.
    package init(_ pool: LargeMemory.Pool, on node: NodeID) {
        self.pool = pool
        self.node = node
    }

    package var isEmpty: Bool { transfers.isEmpty }

    /// Returns false if too many offers wait, or if the size is invalid. A repeat has no effect.
    package mutating func add(_ offer: Offer, now: Instant) -> Bool {
        guard position(of: offer.name, from: offer.source) == nil else { return true }
        guard transfers.count < Self.offersMax, offer.size > 0,
            offer.size <= RangeLimits.largeBytesMax
        else { return false }
        transfers.append(Transfer(offer: offer, offeredAt: now, askedAt: now))
        nextDeadline = .zero
        return true
    }

    /// Ends transfers, and returns their offers.
    @discardableResult
    package mutating func remove(where isUnwanted: (Offer) -> Bool) -> [Offer] {
        var removed: [Offer] = []
        transfers.removeAll { transfer in
            guard isUnwanted(transfer.offer) else { return false }
            removed.append(transfer.offer)
            return true
        }
        if !removed.isEmpty { nextDeadline = .zero }
        return removed
    }

    private func position(of name: LargeName, from source: WorkerAddress) -> Int? {
        transfers.firstIndex { $0.offer.name == name && $0.offer.source == source }
    }

    // MARK: Requests

    /// Starts the transfers that fit, and repeats requests. Returns the offers that have failed.
    package mutating func advance(_ sendBuffer: SendBuffer, now: Instant) -> [Offer] {
        guard !transfers.isEmpty || !rounds.isEmpty else {
            nextDeadline = .distantFuture
            return []
        }
        let failed = remove { [rounds] offer in
            rounds[offer.source].map { now >= $0.heardAt + Self.silenceMax } == true
        }
        rounds = rounds.filter { [transfers] in Self.awaits($0.key, transfers) }
        nextDeadline = transfers.isEmpty ? .distantFuture : now + Self.noticeInterval
        var sources: Set<WorkerAddress> = []
        for position in transfers.indices {
            let source = transfers[position].offer.source
            if sources.insert(source).inserted {
                if isOverdue(transfers[position], now) { vacatePool(position, sendBuffer, now) }
                review(source, sendBuffer, now)
            }
            let transfer = transfers[position]
            if !transfer.isAwaited, now >= transfer.askedAt + Self.noticeInterval {
                ask(position, for: 0, sendBuffer, now)
            }
        }
        return failed
    }

    private static func awaits(_ source: WorkerAddress, _ transfers: [Transfer]) -> Bool {
        transfers.contains { $0.isAwaited && $0.offer.source == source }
    }

    private func isOverdue(_ transfer: Transfer, _ now: Instant) -> Bool {
        guard transfer.record != nil, !transfer.isSlow, transfer.offer.source.node != node,
            now >= transfer.startedAt + Self.patience
        else { return false }
        let elapsed = Double((now - transfer.startedAt).nanoseconds)
        let progress = Double(transfer.received) / Double(transfer.offer.size)
        return elapsed > progress * Double(Self.transferTimeMax.nanoseconds)
    }

    /// Takes the first transfer of a source out of a full pool. A later one must never get there
    /// first, because its owner may keep it until the earlier one has arrived.
    private mutating func vacatePool(_ position: Int, _ sendBuffer: SendBuffer, _ now: Instant) {
        guard let memory = sendBuffer.large, memory.isFull(pool),
            let record = transfers[position].record
        else { return }
        transfers[position].isSlow = true
        if memory.move(record, to: .slowArrivals, now: now) { return }
        let source = transfers[position].offer.source
        for index in transfers.indices where transfers[index].offer.source == source {
            transfers[index].record = nil
            transfers[index].received = 0
            transfers[index].windowEnd = 0
        }
        rounds[source] = nil
    }

    private mutating func review(_ source: WorkerAddress, _ sendBuffer: SendBuffer, _ now: Instant)
    {
        if let round = rounds[source] {
            // Each repeat waits as long as all earlier ones together.
            let silence = round.askedAt > round.heardAt ? round.askedAt - round.heardAt : .zero
            guard now >= max(round.askedAt, round.heardAt) + max(silence, Self.retryTime) else {
                return
            }
            scaleWindow(of: source, by: 0.5, sendBuffer)
        }
        beginRound(with: source, sendBuffer, now)
    }

    /// Requests one window of a source's records, as far as they have memory.
    private mutating func beginRound(
        with source: WorkerAddress, _ sendBuffer: SendBuffer, _ now: Instant
    ) {
        var left = source.node == node ? .max : window(of: source, sendBuffer)
        var hasRoom = true
        for position in transfers.indices where transfers[position].offer.source == source {
            let (offer, received) = (transfers[position].offer, transfers[position].received)
            transfers[position].windowEnd = received
            guard left > 0, hasRoom else { continue }
            if transfers[position].record == nil {
                transfers[position].record = sendBuffer.large?.allocate(
                    offer.headroom + offer.size,
                    in: transfers[position].isSlow ? .slowArrivals : pool,
                    waitingSince: transfers[position].offeredAt, now: now)
                transfers[position].startedAt = now
                hasRoom = transfers[position].record != nil
            }
            guard hasRoom else { continue }
            let count = min(offer.size - received, left)
            ask(position, for: count, sendBuffer, now)
            left -= count
        }
        let heardAt = rounds[source]?.heardAt ?? now
        if Self.awaits(source, transfers) {
            rounds[source] = Round(askedAt: now, heardAt: heardAt, fillsWindow: left == 0)
        } else {
            rounds[source] = nil
            nextDeadline = min(nextDeadline, now + LargeMemory.pollInterval)
        }
    }

    private func window(of source: WorkerAddress, _ sendBuffer: SendBuffer) -> Int {
        windows[source.node] ?? min(sendBuffer.largeBytesMin, LargeWanted.windowBytesMax)
    }

    private mutating func scaleWindow(
        of source: WorkerAddress, by factor: Double, _ sendBuffer: SendBuffer
    ) {
        guard let memory = sendBuffer.large else { return }
        // The copies of a window in the links are not charged.
        let largest = max(memory.limit(of: pool) / 4, 4 * memory.bytesMin)
        let scaled = Int(Double(window(of: source, sendBuffer)) * factor)
        if windows.count >= Self.windowsMax { windows = [:] }
        windows[source.node] = min(
            max(scaled, memory.bytesMin / 8, 1), largest, LargeWanted.windowBytesMax)
    }

    private mutating func ask(
        _ position: Int, for count: Int, _ sendBuffer: SendBuffer, _ now: Instant
    ) {
        let (offer, offset) = (transfers[position].offer, transfers[position].received)
        transfers[position].askedAt = now
        transfers[position].windowEnd = offset + count
        sendBuffer.send(.largeWanted, to: offer.source) {
            LargeWanted(offer.name, offset: offset, count: count).encode(into: &$0)
        }
    }

    // MARK: Parts

    /// Handles a frame of kind `largePart`. Returns its offer if that has ended: with the complete
    /// record, or without one if the source no longer has it.
    package mutating func receivePart(
        _ body: RawSpan, from source: WorkerAddress, _ sendBuffer: SendBuffer, now: Instant
    ) throws(ByteShortage) -> (offer: Offer, record: LargeRecord?)? {
        var reader = ByteReader(body)
        let name = try LargeName(body, reader: &reader)
        let offset = Int(try reader.readUInt32(body))
        let form = LargeWanted.PartForm(rawValue: try reader.readUInt8(body))
        let found = position(of: name, from: source)
        switch form {
        case .bytes:
            guard let found else { return nil }
            store(body.extracting(reader.offset..<reader.end).borrowedBytes, at: offset, found, now)
        case .ticket:
            let ticket = try reader.readUInt32(body)
            guard source.node == node, let part = sendBuffer.large?.take(ticket) else {
                throw ByteShortage()
            }
            guard let found else { return nil }
            part.withBytes { store($0, at: offset, found, now) }
        case .gone:
            guard let found else { return nil }
            nextDeadline = .zero
            return (transfers.remove(at: found).offer, nil)
        case nil: throw ByteShortage()
        }
        return found.flatMap { finishWindow($0, sendBuffer, now) }
    }

    /// Ignores bytes that are known, or that follow a gap.
    private mutating func store(
        _ bytes: UnsafeRawBufferPointer, at offset: Int, _ position: Int, _ now: Instant
    ) {
        let (offer, received) = (transfers[position].offer, transfers[position].received)
        let end = offset + bytes.count
        guard let record = transfers[position].record, offset <= received, received < end,
            end <= offer.size
        else { return }
        let room = record.mutableBytes[offer.headroom + received..<offer.headroom + end]
        UnsafeMutableRawBufferPointer(rebasing: room)
            .copyMemory(from: UnsafeRawBufferPointer(rebasing: bytes[(received - offset)...]))
        transfers[position].received = end
        rounds[offer.source]?.heardAt = now
        if rounds[offer.source]?.firstPartAt == nil { rounds[offer.source]?.firstPartAt = now }
    }

    private mutating func finishWindow(_ position: Int, _ sendBuffer: SendBuffer, _ now: Instant)
        -> (offer: Offer, record: LargeRecord?)?
    {
        let (transfer, source) = (transfers[position], transfers[position].offer.source)
        guard transfer.record != nil, !transfer.isAwaited else { return nil }
        let isComplete = transfer.received == transfer.offer.size
        if isComplete {
            transfers.remove(at: position)
            nextDeadline = .zero
        }
        if !Self.awaits(source, transfers), let round = rounds.removeValue(forKey: source) {
            let time = now - (round.firstPartAt ?? now)
            if time > Self.windowTime * 4 {
                scaleWindow(of: source, by: 0.5, sendBuffer)
            } else if time < Self.windowTime, round.fillsWindow {
                scaleWindow(of: source, by: 2, sendBuffer)
            }
            if !isComplete { beginRound(with: source, sendBuffer, now) }
        }
        return isComplete ? (transfer.offer, transfer.record) : nil
    }
}
