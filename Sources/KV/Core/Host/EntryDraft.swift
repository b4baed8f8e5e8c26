import Base

/// The log entry that a leader collects in one turn, or while a `RoundPacer` or its `EntryWindow`
/// delays it.
///
/// Owned by a `RangeReplica`. It must be sent as soon as it `isFull`.
struct EntryDraft: ~Copyable {
    var bytes = ByteWriter(capacity: 0)
    var open = OpenBatches()
    /// The payload of a last item that fills the entry by itself. It is still in the `HostQueue`.
    private var tail = UnsafeRawBufferPointer(start: nil, count: 0)
    /// The `LargeBatch` that ends with `tail`, if that is the only item.
    private var largeBatch: [UInt8]?
    private let classifier: (any TransientCommands)?
    private var hasDurableItem = false
    private var hasOnlyCommands = true
    private(set) var window = EntryWindow()

    init(_ machine: any RangeMachine) { classifier = machine as? any TransientCommands }

    var isEmpty: Bool { bytes.isEmpty }
    var isFull: Bool { bytes.count + tail.count >= RangeLimits.entryBytesMax }

    /// Whether the entry should wait for earlier ones. Only commands wait, because their proposers
    /// repeat them if the draft is lost.
    mutating func waits(applied: UInt64, now: Instant) -> Bool {
        !isEmpty && window.delays(bytes: bytes.count, applied: applied, now: now) && hasOnlyCommands
    }

    /// `isLocal` tells whether only this node has seen the item and the range.
    mutating func append(
        _ item: HostItem, _ payload: UnsafeRawBufferPointer, in largeBatch: consuming [UInt8]?,
        isLocal: @autoclosure () -> Bool
    ) {
        if item.kind != .commands { hasOnlyCommands = false }
        hasDurableItem =
            hasDurableItem || classifier == nil || item.kind != .commands || !isLocal()
            || !isTransient(RawSpan(_unsafeBytes: payload))
        guard payload.count >= RangeLimits.entryBytesMax || largeBatch != nil else {
            return HostItem.append(item.kind, from: item.from, to: &bytes) { $0.append(payload) }
        }
        let start = bytes.count
        HostItem.append(item.kind, from: item.from, to: &bytes) { _ in }
        let size = bytes.count - start - 4 + payload.count
        bytes.patch(bigEndian: UInt32(size), at: start)
        tail = payload
        self.largeBatch = largeBatch
    }

    private func isTransient(_ batch: RawSpan) -> Bool {
        var reader = ByteReader(offset: CommandEnvelope.headBytes, end: batch.byteCount)
        do throws(ByteShortage) {
            while !reader.isAtEnd {
                _ = try reader.takeLengthPrefixed32(batch)
                let command = try reader.takeLengthPrefixed32(batch)
                guard classifier?.isTransient(batch.extracting(command.range)) == true else {
                    return false
                }
            }
            return true
        } catch {
            return false
        }
    }

    /// Proposes the entry and empties the draft.
    mutating func send(for range: RangeID, to consensus: WorkerAddress, _ sendBuffer: SendBuffer) {
        let head = bytes.bytes
        var marks = MarkedProposal(range: range, isTransient: !hasDurableItem)
        if largeBatch != nil {
            invariant(head.count == LargeBatch.headBytes, "a large batch shares its entry")
            largeBatch?.withUnsafeMutableBytes { $0.copyMemory(from: head) }
            marks.ticket = largeBatch.flatMap { sendBuffer.buffers?.deposit($0) }
        } else if let buffers = sendBuffer.buffers, head.count + tail.count >= buffers.bytesMin {
            var entry: [UInt8] = []
            entry.reserveCapacity(head.count + tail.count)
            entry.append(contentsOf: head)
            entry.append(contentsOf: tail)
            marks.ticket = buffers.deposit(entry)
        }
        let isMarked = marks.isTransient || marks.ticket != nil
        sendBuffer.send(isMarked ? .markedProposal : .entryProposal, to: consensus) { writer in
            if isMarked { marks.encode(into: &writer) } else { writer.append(rangeID: range) }
            guard marks.ticket == nil else { return }
            if let largeBatch { return writer.append(largeBatch) }
            writer.append(head)
            writer.append(tail)
        }
        largeBatch = nil
        tail = UnsafeRawBufferPointer(start: nil, count: 0)
        hasDurableItem = false
        hasOnlyCommands = true
        window.endWait()
        if bytes.count > RangeLimits.keptBytesMax {
            bytes = ByteWriter(capacity: 0)
        } else {
            bytes.removeAll()
        }
    }
}
