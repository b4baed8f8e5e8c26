import Base

/// A loop's state for one connection. It is a plain arena record, and an idle connection holds no
/// memory block.
struct ConnectionRecord {
    /// The registration number, which changes each time the table slot is reused. It may be odd or
    /// even but is never zero.
    var generation: UInt32
    var descriptor: Int32
    var flags: ConnectionFlags
    /// An index that the handler assigns. While the record is free, this is the free list's link.
    var slot: Int32
    var listener: UInt16
    var stage: PipelineStage
    /// Index into the stage's own arena (TLS, PROXY header), or -1. The stage `open` has no arena,
    /// and stores `largePacketSize` here.
    var stageSlot: Int32
    /// The maximum number of unconsumed input bytes that may be buffered.
    var inputLimit: UInt32
    /// Buffered input: `pendingCount` bytes at offset `pendingStart` of a pooled block. Without a
    /// block there is no buffered input.
    var pendingCount: UInt32
    var pendingStart: UInt32
    var pendingCapacity: UInt32
    var pending: UnsafeMutableRawPointer?
    /// The chain of output segments, in send order, or -1 if it is empty.
    var outputHead: Int32
    var outputTail: Int32
    /// The number of bytes in the output chain.
    var outputCount: Int
    /// The loop's internal timer for this connection: the flush, linger or handshake timeout.
    var deadline: TimerID

    /// The size last passed to `expectPacket`, while the peer keeps sending large packets.
    /// Otherwise 0, which it always is in stages other than `open`.
    var largePacketSize: Int {
        get { stage == .open && stageSlot > 0 ? Int(stageSlot) : 0 }
        set { if stage == .open { stageSlot = newValue > 0 ? Int32(clamping: newValue) : -1 } }
    }

    static var free: ConnectionRecord {
        ConnectionRecord(
            generation: 1, descriptor: -1, flags: [], slot: -1, listener: 0, stage: .open,
            stageSlot: -1, inputLimit: 0, pendingCount: 0, pendingStart: 0,
            pendingCapacity: 0, pending: nil, outputHead: -1, outputTail: -1, outputCount: 0,
            deadline: .none)
    }
}

/// States and list memberships of a connection.
///
/// ```
///   (allocated) --stages pass--> announced --close--> closing --closed()--> reported --> released
///                                                       with unsent output: flushing, then
///                                                       lingering until the peer closes
/// ```
struct ConnectionFlags: OptionSet, Sendable {
    var rawValue: UInt32

    /// The record is in use.
    static let live = ConnectionFlags(rawValue: 1 << 0)
    /// `accepted` was called, so `closed` must be called too.
    static let announced = ConnectionFlags(rawValue: 1 << 1)
    /// The connection is closing: no more input is received and no more output is appended.
    static let closing = ConnectionFlags(rawValue: 1 << 2)
    /// `closed` was called if it was required. The id is no longer valid for the handler.
    static let reported = ConnectionFlags(rawValue: 1 << 3)
    /// Queued output is flushed before the connection closes.
    static let flushesFirst = ConnectionFlags(rawValue: 1 << 4)
    /// After the flush, the peer gets time to read. Input is discarded until the peer closes.
    static let lingers = ConnectionFlags(rawValue: 1 << 5)
    static let lingering = ConnectionFlags(rawValue: 1 << 6)
    /// The connection is being torn down.
    static let tearing = ConnectionFlags(rawValue: 1 << 7)
    /// On the list of connections with output.
    static let dirty = ConnectionFlags(rawValue: 1 << 8)
    /// On the list of connections whose input must be read or delivered without a new event.
    static let ready = ConnectionFlags(rawValue: 1 << 9)
    /// On the list of connections that wait for their turn to be read again.
    static let busy = ConnectionFlags(rawValue: 1 << 23)
    /// The handler has paused reading.
    static let paused = ConnectionFlags(rawValue: 1 << 10)
    /// Buffered input must be delivered again although no new input arrived (after a pause).
    static let needsRedelivery = ConnectionFlags(rawValue: 1 << 11)
    /// The socket may have more to read, and no further edge will report it.
    static let readable = ConnectionFlags(rawValue: 1 << 12)
    /// The socket's send buffer is full. An edge will report when it is writable again.
    static let writeBlocked = ConnectionFlags(rawValue: 1 << 13)
    /// Output rose above the high watermark and has not fallen to the low one.
    static let aboveHigh = ConnectionFlags(rawValue: 1 << 16)
    /// The peer closed its side, and all input before the EOF has been read.
    static let peerEnded = ConnectionFlags(rawValue: 1 << 17)
    /// The peer's hangup was reported. Input that precedes it may still be unread.
    static let hungUp = ConnectionFlags(rawValue: 1 << 19)
    /// `arrived` admitted the connection, so `left` must be called.
    static let admitted = ConnectionFlags(rawValue: 1 << 20)
    /// The connection is outgoing, whether established or still connecting.
    static let outgoing = ConnectionFlags(rawValue: 1 << 21)
    /// Space in the last output segment is being written in place.
    static let claimed = ConnectionFlags(rawValue: 1 << 22)

    /// New output goes behind an `OutputGap`.
    static let hasGap = ConnectionFlags(rawValue: 1 << 24)

    /// The socket's errno after a failure, otherwise 0. Stored in the highest seven bits. After a
    /// failure, output is dropped, and the connection closes once the peer's remaining input has
    /// been delivered.
    var failure: Int32 {
        get { Int32(rawValue >> 25) }
        set { rawValue = rawValue & 0x1FF_FFFF | UInt32(clamping: Int8(clamping: newValue)) << 25 }
    }
}

/// The connections of one loop, stored in chunks that never move. A freed record keeps its
/// registration number, so that stale ids and late events are detected.
struct ConnectionTable: ~Copyable {
    private static var chunkShift: Int { 8 }
    private static var chunkSize: Int { 1 << chunkShift }

    private var chunks: UnsafeMutablePointer<UnsafeMutablePointer<ConnectionRecord>>
    private var chunkCount = 0
    private var chunkCapacity = 16
    private var freeHead: Int32 = -1
    /// The number of records that have ever been used.
    private(set) var highWater: Int32 = 0
    /// The number of records in use.
    private(set) var count = 0
    let limit: Int

    init(limit: Int) {
        self.limit = limit
        chunks = .allocate(capacity: chunkCapacity)
    }

    deinit {
        for index in 0..<chunkCount { chunks[index].deallocate() }
        chunks.deallocate()
    }

    /// The allocated size in bytes, including free records.
    var byteCount: Int {
        (chunkCount << Self.chunkShift) * MemoryLayout<ConnectionRecord>.stride
    }

    subscript(index: Int32) -> UnsafeMutablePointer<ConnectionRecord> {
        chunks[Int(index) &>> Self.chunkShift] + (Int(index) & (Self.chunkSize &- 1))
    }

    /// Returns the record of a connection that the loop still holds, even if it is closing. Returns
    /// nil for any other id.
    func find(_ id: ConnectionID) -> UnsafeMutablePointer<ConnectionRecord>? {
        guard id.index >= 0, id.index < highWater else { return nil }
        let record = self[id.index]
        guard record.pointee.generation == id.generation, record.pointee.flags.contains(.live)
        else { return nil }
        return record
    }

    func id(of index: Int32) -> ConnectionID {
        ConnectionID(index: index, generation: self[index].pointee.generation)
    }

    /// Allocates a record and returns its index, or nil if the table is at its limit.
    mutating func take() -> Int32? {
        guard count < limit else { return nil }
        let index: Int32
        if freeHead >= 0 {
            index = freeHead
            freeHead = self[index].pointee.slot
        } else {
            if Int(highWater) == chunkCount << Self.chunkShift { addChunk() }
            index = highWater
            highWater += 1
        }
        count += 1
        let generation = self[index].pointee.generation
        self[index].pointee = .free
        self[index].pointee.generation = generation
        self[index].pointee.flags = .live
        return index
    }

    mutating func release(_ index: Int32) {
        let generation = self[index].pointee.generation &+ 1
        self[index].pointee = .free
        self[index].pointee.generation = generation == 0 ? 1 : generation
        self[index].pointee.slot = freeHead
        freeHead = index
        count -= 1
    }

    private mutating func addChunk() {
        if chunkCount == chunkCapacity { chunks.reallocate(doubling: &chunkCapacity) }
        chunks[chunkCount] = .allocate(capacity: Self.chunkSize)
        chunks[chunkCount].initialize(repeating: .free, count: Self.chunkSize)
        chunkCount += 1
    }
}

/// A growable list of connections to handle in a turn. A flag in each record prevents duplicates,
/// so the number of connections bounds the list.
package struct ConnectionList: ~Copyable {
    /// The first entry. Its allocation begins `skipped` entries earlier, and has room for
    /// `capacity` entries from here.
    private var base: UnsafeMutablePointer<ConnectionID>
    private var capacity = 64
    private var skipped = 0
    package private(set) var count = 0

    package init() { base = .allocate(capacity: capacity) }

    deinit { (base - skipped).deallocate() }

    var isEmpty: Bool { count == 0 }

    package subscript(position: Int) -> ConnectionID { base[position] }

    package mutating func append(_ id: ConnectionID) {
        if count == capacity {
            let larger = UnsafeMutablePointer<ConnectionID>.allocate(capacity: capacity * 2)
            larger.moveInitialize(from: base, count: count)
            (base - skipped).deallocate()
            skipped = 0
            base = larger
            capacity *= 2
        }
        (base + count).initialize(to: id)
        count += 1
    }

    /// Removes the first `done` entries, which were handled in this turn.
    package mutating func removeFirst(_ done: Int) {
        count -= done
        if count > 0 { skip(done) }
    }

    /// Moves the entries only when as many have been removed. A list of a million that is served
    /// in small slices would otherwise be copied in every turn.
    @inline(never)
    private mutating func skip(_ done: Int) {
        base += done
        capacity -= done
        skipped += done
        guard skipped >= count else { return }
        (base - skipped).update(from: base, count: count)
        base -= skipped
        capacity += skipped
        skipped = 0
    }
}
