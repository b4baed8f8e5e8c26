import Base
import KV

/// Fetches the records of frames that have an `Attachment`, and keeps those frames in order.
///
/// ```
///   from one sender:  [ large message ] [ small ] [ large ] [ small ]     held, oldest first
///                       being fetched               waits for the pool `arrivals`
/// ```
/// Only frames that deliver messages, or that refer to deliveries, wait behind a record. They wait
/// for transfers and never for a client. If a record is lost with its sender, so are that process's
/// later messages: a receiver must not see a gap. A live sender reports a record as gone only
/// if it was meant for an earlier process of this node, so its later messages count.
///
/// Owned by one worker. QoS 0 is bounded by `heldBytesMax`, and all other frames by the credit and
/// the windows of their senders.
final class AttachedFrames {
    /// One process of a worker. The epoch is nil within this node.
    struct Sender: Equatable {
        let address: WorkerAddress
        let epoch: LivenessEpoch?
    }

    /// A frame that has waited.
    struct Frame {
        let kind: MessageKind
        let body: [UInt8]
        let incoming: IncomingRecord?
    }

    private final class Line {
        let sender: Sender
        /// Belongs to the next frame.
        var announced: IncomingRecord?
        var frames: ArraySlice<Frame> = []
        var hasGap = false

        init(_ sender: Sender) { self.sender = sender }
    }

    private typealias Offer = LargeIntake<IncomingRecord>.Offer

    private static var heldBytesMax: Int { 8 << 20 }

    private let sendBuffer: SendBuffer
    private var intake: LargeIntake<IncomingRecord>
    /// The offers that `intake` has given up, or has had no room for.
    private var postponed: [Offer] = []
    /// Only those that hold something, or have a gap. There are few.
    private var lines: [Line] = []
    private var heldBytes = 0
    /// The record of the response that is being handled. Its handler takes it.
    var responseRecord: IncomingRecord?

    init(on node: NodeID, _ sendBuffer: SendBuffer) {
        self.sendBuffer = sendBuffer
        intake = LargeIntake(.arrivals, on: node)
    }

    var nextDeadline: Instant { intake.nextDeadline }
    var isFull: Bool { heldBytes > Self.heldBytesMax }

    /// Whether the sender's frames need `takeAnnounced` and `hold`.
    @inline(__always)
    func concerns(_ sender: @autoclosure () -> Sender) -> Bool {
        !lines.isEmpty && line(of: sender()) != nil
    }

    private func line(of sender: Sender) -> Line? { lines.first { $0.sender == sender } }

    // MARK: Frames

    func announce(_ attachment: Attachment, from sender: Sender) {
        let incoming = IncomingRecord()
        if line(of: sender) == nil {
            lines.removeAll { $0.sender.address == sender.address && $0.frames.isEmpty }
            lines.append(Line(sender))
        }
        line(of: sender)?.announced = incoming
        if let ticket = attachment.ticket {
            let isLocal = sender.address.node == sendBuffer.offers.node
            return incoming.end(with: isLocal ? sendBuffer.large?.take(ticket) : nil)
        }
        guard attachment.size <= RangeLimits.largeBytesMax else { return incoming.end(with: nil) }
        let name = LargeName(
            .message, range: .system, era: attachment.era, number: attachment.number)
        postponed.append(Offer(name, from: sender.address, size: attachment.size, item: incoming))
    }

    /// The record of the frame that has just arrived.
    func takeAnnounced(from sender: Sender) -> IncomingRecord? {
        line(of: sender)?.announced.take()
    }

    /// Returns false if the frame need not wait.
    func hold(_ kind: MessageKind, _ body: RawSpan, _ incoming: IncomingRecord?, _ sender: Sender)
        -> Bool
    {
        guard let line = line(of: sender),
            line.hasGap || !line.frames.isEmpty || incoming != nil && incoming?.record == nil
        else { return false }
        line.frames.append(Frame(kind: kind, body: body.array, incoming: incoming))
        heldBytes += body.byteCount
        return true
    }

    /// Removes and returns a frame whose turn it is. `isLost` says that it lacks its record, or
    /// follows a gap.
    func next() -> (frame: Frame, sender: WorkerAddress, isLost: Bool)? {
        for line in lines {
            guard let first = line.frames.first else { continue }
            var isLost = line.hasGap
            if let incoming = first.incoming, incoming.record == nil {
                guard incoming.hasEnded || line.hasGap else { continue }
                isLost = true
                cancel(incoming)
            }
            line.frames.removeFirst()
            // A slice keeps its removed elements, and with them their records.
            if first.incoming != nil { line.frames = ArraySlice(Array(line.frames)) }
            heldBytes -= first.body.count
            return (first, line.sender.address, isLost)
        }
        lines.removeAll { $0.frames.isEmpty && $0.announced == nil && !$0.hasGap }
        return nil
    }

    // MARK: Transfers

    /// Gives up a record that nobody needs.
    func cancel(_ incoming: IncomingRecord) {
        guard !incoming.hasEnded else { return }
        remove { $0.item === incoming }.forEach(release)
        incoming.end(with: nil)
    }

    /// Gives up the records of the processes that have ended, and starts those that fit.
    func advance(now: Instant, hasEnded: (NodeID, LivenessEpoch) -> Bool) {
        // A ticket within the node needs none of this.
        if heldBytes == 0, postponed.isEmpty, intake.nextDeadline == .distantFuture, intake.isEmpty
        {
            return
        }
        for offer in remove(where: { hasEnded($0.source.node, LivenessEpoch($0.name.era)) }) {
            release(offer)
            offer.item.end(with: nil)
        }
        for line in lines where !line.frames.isEmpty {
            guard let epoch = line.sender.epoch else { continue }
            if hasEnded(line.sender.address.node, epoch) { line.hasGap = true }
        }
        // A silent source may still be alive, and its link loses nothing.
        repeat {
            postponed = exchange(&postponed, with: []).filter { !intake.add($0, now: now) }
            let silent = intake.advance(sendBuffer, now: now)
            postponed += silent
            if silent.isEmpty { return }
        } while true
    }

    /// Handles a frame of kind `largePart`. Returns whether a transfer has ended.
    func receivePart(_ body: RawSpan, from source: WorkerAddress, now: Instant)
        throws(ByteShortage) -> Bool
    {
        guard let (offer, record) = try intake.receivePart(body, from: source, sendBuffer, now: now)
        else { return false }
        release(offer)
        offer.item.end(with: record)
        return true
    }

    private func remove(where isUnwanted: (Offer) -> Bool) -> [Offer] {
        let removed = postponed.filter(isUnwanted)
        postponed.removeAll(where: isUnwanted)
        return removed + intake.remove(where: isUnwanted)
    }

    /// Tells the source that nothing more is wanted.
    private func release(_ offer: Offer) {
        sendBuffer.send(.largeWanted, to: offer.source) {
            LargeWanted(offer.name, offset: offer.size, count: 0).encode(into: &$0)
        }
    }

    func findLeftovers(_ findings: inout Findings) {
        findings.expectNone(heldBytes, "bytes of frames behind large records")
        findings.expect(intake.isEmpty && postponed.isEmpty, "A large record is being fetched.")
        findings.expectNone(sendBuffer.offers.count, "offers of large records")
    }
}
