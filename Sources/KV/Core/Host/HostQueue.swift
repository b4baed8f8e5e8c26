import Base

/// The items that have arrived for one replica, in order, until a turn processes them.
///
/// ```
///   arriving: item item ...    --beginTurn-->   current: item item ...
/// ```
/// The two buffers are swapped, so that a turn sees only the items that arrived before it began.
/// Proposals, queries and QoS 0 messages are bounded by `RangeLimits.hostQueueBytesMax`. Messages
/// from consensus, credit and owner messages are always accepted.
struct HostQueue: ~Copyable {
    private var arriving = ByteWriter(capacity: 1024)
    private var current = ByteWriter(capacity: 1024)
    private var offset = 0
    /// The offset of the item that `next` returned last.
    private var lastOffset = 0
    /// The entries of the `committed` items that came by reference, in the order of those items.
    private var attached: ArraySlice<[UInt8]> = []
    /// The same for each `LargeBatch`, whose item has an empty payload.
    private var batches: ArraySlice<[UInt8]> = []
    private var attachedBytes = 0
    /// The records of large entries and batches, in the order of their items.
    private var records: [LargeRecord] = []
    /// While this is set, `next` returns nothing.
    private(set) var isPaused = false
    /// Set if the item that `next` returned last is a `LargeBatch`, to which it then refers.
    private var batch: [UInt8]?

    var isEmpty: Bool { arriving.isEmpty && offset == current.count }
    var byteCount: Int { arriving.count + current.count - offset + attachedBytes }
    var isFull: Bool { byteCount >= RangeLimits.hostQueueBytesMax }

    mutating func append(
        _ kind: EntryKind, from address: WorkerAddress, _ write: (inout ByteWriter) -> Void
    ) {
        HostItem.append(kind, from: address, to: &arriving, write)
    }

    mutating func attach(_ entry: [UInt8]) {
        attached.append(entry)
        attachedBytes += entry.count
    }

    mutating func takeAttached() -> [UInt8] {
        // A slice keeps its removed elements alive.
        let entry = exchange(&attached[attached.startIndex], with: [])
        attached.removeFirst()
        attachedBytes -= entry.count
        return entry
    }

    mutating func attach(_ record: LargeRecord) { records.append(record) }

    mutating func takeRecord() -> LargeRecord { records.removeFirst() }

    /// Puts back the item that `next` returned last, until `resume`.
    mutating func pause() {
        putBack()
        isPaused = true
    }

    mutating func resume() { isPaused = false }

    mutating func append(largeBatch: [UInt8], from address: WorkerAddress) {
        batches.append(largeBatch)
        attachedBytes += largeBatch.count
        append(.commands, from: address) { _ in }
    }

    /// Gives up the array of a `LargeBatch` that is still whole. Call it when the item is done.
    mutating func takeLargeBatch(of item: HostItem) -> [UInt8]? {
        isLargeBatch(item) ? batch.take() : nil
    }

    func isLargeBatch(_ item: HostItem) -> Bool { batch?.count == item.payload.end }

    private mutating func patch(bigEndian value: some FixedWidthInteger & BitwiseCopyable, at: Int)
    {
        guard batch != nil else { return current.patch(bigEndian: value, at: at) }
        batch?.withUnsafeMutableBytes { bytes in
            withUnsafeBytes(of: value.bigEndian) { bytes[at..<at + $0.count].copyBytes(from: $0) }
        }
    }

    /// Cuts a batch down to its envelope, without commands.
    mutating func removeCommands(of item: inout HostItem) {
        let start = Int(item.payload.offset)
        patch(bigEndian: UInt32(0), at: start + CommandEnvelope.countOffset)
        item.payload = ByteRange(offset: start, count: CommandEnvelope.headBytes)
    }

    /// Makes what has arrived so far available to `next`.
    mutating func beginTurn() {
        guard offset == current.count else { return }
        if current.count > RangeLimits.keptBytesMax {
            current = ByteWriter(capacity: 1024)
        } else {
            current.removeAll()
        }
        offset = 0
        swap(&arriving, &current)
    }

    /// The next item of this turn; its bytes are valid until the next call.
    mutating func next() -> HostItem? {
        batch = nil
        guard offset < current.count, !isPaused else { return nil }
        let span = RawSpan(_unsafeBytes: current.bytes)
        var reader = ByteReader(offset: offset, end: span.byteCount)
        do throws(ByteShortage) {
            var item = try HostItem(span, reader: &reader)
            lastOffset = offset
            offset = reader.offset
            if item.payload.count == 0, item.kind == .commands { item.payload = openLargeBatch() }
            return item
        } catch {
            invariantFailed("a host queue of \(current.count) bytes is damaged at \(offset)")
        }
    }

    @inline(never)
    private mutating func openLargeBatch() -> ByteRange {
        let bytes = exchange(&batches[batches.startIndex], with: [])
        batches.removeFirst()
        attachedBytes -= bytes.count
        batch = bytes
        return ByteRange(offset: LargeBatch.headBytes, count: bytes.count - LargeBatch.headBytes)
    }

    /// Makes the item that `next` returned last the next item again.
    mutating func putBack() {
        offset = lastOffset
        guard let bytes = batch.take() else { return }
        batches.insert(bytes, at: batches.startIndex)
        attachedBytes += bytes.count
    }

    /// The bytes that items refer to.
    var bytes: UnsafeRawBufferPointer { batch?.withUnsafeBytes { $0 } ?? current.bytes }

    /// Writes the leader's time into a command envelope.
    mutating func setTime(_ time: WallTime, of item: HostItem) {
        patch(
            bigEndian: time.milliseconds,
            at: Int(item.payload.offset) + CommandEnvelope.timeOffset)
    }
}
