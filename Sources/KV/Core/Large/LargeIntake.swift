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
/// A source has one window in transit at most, which takes its link only a moment. Other frames
/// therefore never wait for a record. The source keeps no state, and any frame may be lost or
/// repeated. The records of one source complete in the order of their offers.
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
        var received = 0
        var windowEnd = 0
        /// When the last `LargeWanted` was sent, and when the transfer began or last progressed.
        var askedAt: Instant
        var heardAt: Instant
    }

    package static var offersMax: Int { 4_096 }
    /// Shorter than the time after which a proposer doubts its leader.
    private static var noticeInterval: Duration { .milliseconds(200) }
    /// A window is requested again after this much silence.
    private static var retryTime: Duration { .milliseconds(500) }
    /// A source that is silent for this long loses all of its offers.
    private static var silenceMax: Duration { .seconds(5) }
    /// A window is doubled if it takes less than this, and halved if it takes four times as long.
    private static var windowTime: Duration { .milliseconds(50) }
    /// The sources whose windows are remembered.
    private static var windowsMax: Int { 1_024 }

    private let pool: LargeMemory.Pool
    private let node: NodeID
    /// In the order of their offers.
    private var transfers: [Transfer] = []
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
        transfers.append(Transfer(offer: offer, offeredAt: now, askedAt: now, heardAt: now))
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
        let silent = transfers.filter { $0.record != nil && now >= $0.heardAt + Self.silenceMax }
        let failed = remove { offer in silent.contains { $0.offer.source == offer.source } }
        nextDeadline = transfers.isEmpty ? .distantFuture : now + Self.noticeInterval
        var sources: Set<WorkerAddress> = []
        var hasRoom = true
        for position in transfers.indices {
            let isNext = sources.insert(transfers[position].offer.source).inserted
            if transfers[position].record != nil {
                retryIfSilent(position, sendBuffer, now)
                continue
            }
            if isNext, hasRoom {
                hasRoom = begin(position, sendBuffer, now)
                if hasRoom { continue }
                nextDeadline = now + LargeMemory.pollInterval
            }
            if now >= transfers[position].askedAt + Self.noticeInterval {
                ask(position, for: 0, sendBuffer, now)
            }
        }
        return failed
    }

    private mutating func begin(_ position: Int, _ sendBuffer: SendBuffer, _ now: Instant) -> Bool {
        let offer = transfers[position].offer
        guard
            let record = sendBuffer.large?.allocate(
                offer.headroom + offer.size, in: pool, waitingSince: transfers[position].offeredAt,
                now: now)
        else { return false }
        transfers[position].record = record
        transfers[position].heardAt = now
        askForWindow(position, scaledBy: 1, sendBuffer, now)
        return true
    }

    private mutating func retryIfSilent(_ position: Int, _ sendBuffer: SendBuffer, _ now: Instant) {
        let (askedAt, heardAt) = (transfers[position].askedAt, transfers[position].heardAt)
        // Each repeat waits as long as all earlier ones together.
        let pause = askedAt > heardAt ? max(askedAt - heardAt, Self.retryTime) : Self.retryTime
        guard now >= max(askedAt, heardAt) + pause else { return }
        askForWindow(position, scaledBy: 0.25, sendBuffer, now)
    }

    private mutating func askForWindow(
        _ position: Int, scaledBy factor: Double, _ sendBuffer: SendBuffer, _ now: Instant
    ) {
        let source = transfers[position].offer.source.node
        let missing = transfers[position].offer.size - transfers[position].received
        guard source != node else { return ask(position, for: missing, sendBuffer, now) }
        let first = sendBuffer.large?.bytesMin ?? LargeWanted.windowBytesMax
        let scaled = Int(Double(windows[source] ?? first) * factor)
        let window = min(max(scaled, first / 8, 1), LargeWanted.windowBytesMax)
        if windows.count >= Self.windowsMax { windows = [:] }
        windows[source] = window
        ask(position, for: min(window, missing), sendBuffer, now)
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
        transfers[position].heardAt = now
    }

    private mutating func finishWindow(_ position: Int, _ sendBuffer: SendBuffer, _ now: Instant)
        -> (offer: Offer, record: LargeRecord?)?
    {
        let transfer = transfers[position]
        guard transfer.record != nil, transfer.received >= transfer.windowEnd else { return nil }
        guard transfer.received < transfer.offer.size else {
            transfers.remove(at: position)
            nextDeadline = transfers.isEmpty ? .distantFuture : .zero
            return (transfer.offer, transfer.record)
        }
        let time = now - transfer.askedAt
        let factor = time < Self.windowTime ? 2 : time > Self.windowTime * 4 ? 0.5 : 1
        askForWindow(position, scaledBy: factor, sendBuffer, now)
        return nil
    }
}
