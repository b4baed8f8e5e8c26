import Base
import Inbox
import KV
import Queues
import Sinks

/// Identifies a queue entry that a reader holds.
package struct QueueReceipt: Equatable, Sendable {
    package let sequence: UInt64
    package let byteCount: Int

    package init(sequence: UInt64, byteCount: Int) {
        self.sequence = sequence
        self.byteCount = byteCount
    }

    /// For the message of a source.
    init(unstored message: SinkMessage) { self.init(sequence: 0, byteCount: message.byteCount) }
}

/// The flow control of the reader that is attached to a sink's queue.
///
/// Only the range's leader knows the credit, and a new leader does not tell the reader. A reader
/// that gets nothing therefore queries the queue's progress, and restarts its credit if entries are
/// waiting. Entries that then arrive twice are dropped here. Owned by one thread.
package struct ReaderCredit {
    /// A number of entries and their total size.
    package typealias Amount = (messages: Int, bytes: Int)

    private let session: SessionName
    private let epoch: OwnerEpoch
    /// The most that the reader holds, besides one entry and what is in flight at a restart.
    package var window: Amount
    /// The highest sequence number that has arrived.
    private var cursor: UInt64 = 0
    private var held: Amount = (0, 0)
    /// Totals since the last restart.
    private var received: Amount = (0, 0)
    private var granted: Amount = (0, 0)
    private var mustRestart = true
    /// Doubles with each restart that brings nothing, because a restart abandons a slow read.
    private var patience = SinkLimits.silenceTime
    /// Whether the last check has found the queue of a quiet sink empty.
    private var isResting = false
    /// See `Quietness`. Its end makes a check due.
    package var isQuiet = false {
        didSet { if !isQuiet, exchange(&isResting, with: false) { checkAt = .zero } }
    }
    /// When to call `check`.
    package private(set) var checkAt = Instant.zero
    /// Whether entries wait that the leader does not push, whatever the credit, because they are
    /// `InboxLimits.packetIDWindow` or more after the oldest one. Finished entries count too.
    package private(set) var isHeldBackByOldest = false

    package init(_ session: SessionName, _ epoch: OwnerEpoch, window: Amount) {
        self.session = session
        self.epoch = epoch
        self.window = window
    }

    /// Whether the leader may push nothing more.
    package var isUsedUp: Bool {
        received.messages >= granted.messages || received.bytes >= granted.bytes
    }

    /// Decodes a block of pushed entries, and calls `body` for each new one. The message is nil if
    /// its record is damaged. Its ID lacks incarnation and partition.
    package mutating func receive(
        _ block: [UInt8], now: Instant, _ body: (SinkMessage?, QueueReceipt) -> Void
    ) {
        patience = SinkLimits.silenceTime
        isResting = false
        postponeCheck(now: now)
        let bytes = block.span.bytes
        var reader = ByteReader(bytes)
        while let sequence = try? reader.readUInt64(bytes),
            let record = try? reader.takeLengthPrefixed32(bytes)
        {
            let size = Int(record.count)
            received = (received.messages + 1, received.bytes + size)
            guard sequence > cursor else { continue }
            cursor = sequence
            isHeldBackByOldest = false
            held = (held.messages + 1, held.bytes + size)
            var message = SinkMessage(record: bytes.extracting(record.range))
            message?.id.sequence = sequence
            body(message, QueueReceipt(sequence: sequence, byteCount: size))
        }
    }

    /// Returns the command that removes these entries, at most 65,535, and frees their credit.
    package mutating func acknowledge(_ receipts: [QueueReceipt]) -> InboxCommand {
        held = (held.messages - receipts.count, receipts.reduce(held.bytes) { $0 - $1.byteCount })
        return .acknowledge(receipts.map(\.sequence), of: session, epoch)
    }

    /// Returns the credit to send, if a quarter of the window has become free.
    package mutating func grant(now: Instant) -> CreditMessage? {
        if mustRestart { (received, granted) = ((0, 0), (0, 0)) }
        let messages = received.messages + max(window.messages - held.messages, 0)
        let bytes = received.bytes + max(window.bytes - held.bytes, 0)
        guard
            mustRestart || messages - granted.messages > window.messages / 4
                || bytes - granted.bytes > window.bytes / 4
        else { return nil }
        granted = (max(messages, granted.messages), max(bytes, granted.bytes))
        postponeCheck(now: now)
        return CreditMessage(
            session: session, ownerEpoch: epoch, cursor: cursor,
            restarts: exchange(&mustRestart, with: false), messagesTotal: UInt64(granted.messages),
            bytesTotal: UInt64(granted.bytes))
    }

    /// Handles the queue's progress, which was queried after all acknowledgements were committed.
    /// It is nil if the query has failed.
    package mutating func check(_ progress: QueueProgress?, now: Instant) {
        isResting = isQuiet && progress?.oldestSequence == .max
        // An empty queue does not show whether its leader has the credit.
        if isResting { mustRestart = true }
        postponeCheck(now: now)
        guard let progress else { return }
        let span = progress.newestSequence - min(progress.oldestSequence, progress.newestSequence)
        isHeldBackByOldest = span >= InboxLimits.packetIDWindow
        guard progress.oldestSequence != .max, !isUsedUp else { return }
        // An entry was lost on its way.
        if held.messages == 0 { cursor = min(cursor, progress.oldestSequence - 1) }
        guard progress.newestSequence > cursor else { return }
        mustRestart = true
        patience = min(patience * 2, SinkLimits.unconfirmedOwnerTime)
    }

    private mutating func postponeCheck(now: Instant) {
        checkAt = now + (isResting ? SinkLimits.quietInterval : patience)
    }
}

extension InboxCommand {
    static func acknowledge(_ sequences: [UInt64], of session: SessionName, _ epoch: OwnerEpoch)
        -> InboxCommand
    {
        let item = AcknowledgeCommand.Item(
            clientID: session.clientID, ownerEpoch: epoch,
            entries: sequences.map { .init(sequence: $0, kind: .acknowledged) })
        return .acknowledge(AcknowledgeCommand(tenant: session.tenant, items: [item]))
    }
}
