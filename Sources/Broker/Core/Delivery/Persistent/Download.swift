import Base

/// A large message of a persistent session's queue, on its way to a client that may be slow.
///
/// ```
///   record:   [ written to the port ][ cached ][ only in the store ]
///                                    ^ position
/// ```
/// A large record is only borrowed at first, from a pool of `LargeMemory`. A client that takes it
/// before the next review needs no copy. Otherwise it is copied for the client's tenant.
///
/// It arrives whole, and stays while memory is plentiful. Otherwise, if the client does not take it
/// promptly, the cache is dropped, and the rest is read again whenever the socket has room. Owned
/// by the connection's `StoredState`.
///
/// Bodies in chunks would avoid the repeated reads, but splits, backups and every reader of a queue
/// would have to know them.
final class Download {
    /// What a slow reader may keep in memory, besides one piece.
    static var heldBytesMax: Int { 64 << 10 }
    /// The pieces for the port fit its blocks of 16 and 64 KiB, also when they are encrypted.
    static var smallPieceBytes: Int { 15 << 10 }
    private static var largePieceBytes: Int { 60 << 10 }
    /// Socket buffers take less than this, so a client that takes more without a stall is fast.
    private static var burstBytesMin: Int { 512 << 10 }
    /// A full socket wakes its writer when it has room for a little less than this.
    private static var readBytesMin: Int { 192 << 10 }
    /// The store reads the whole message for each slice, so a message has at most this many.
    private static var readsMax: Int { 64 }
    /// The reviews without progress after which the client counts as slow.
    private static var idleReviewsMax: Int { 3 }

    let session: SessionRef
    let sequence: UInt64
    let size: Int
    /// The record's key in `SharedRecords`.
    let key: UInt64
    /// 0 until the packet's header has been written.
    private(set) var position = 0
    private var cache: (record: HeldRecord, start: Int)?
    /// The whole record, while there is no cache.
    private(set) var borrowed: LargeRecord?
    private var stalledAt = 0
    private var idleReviews = 0
    /// Whether a read or its retry is in progress.
    var isReading = false
    /// Whether `Deliverer.downloads` has it.
    var isListed = false
    /// A client may acknowledge as soon as it has the header. That takes effect when the download
    /// ends, because it deletes the stored message.
    var earlyAcknowledgement: Deliverer.StoredAcknowledgement?

    init(_ record: HeldRecord, key: UInt64, sequence: UInt64, session: SessionRef) {
        self.key = key
        self.session = session
        self.sequence = sequence
        size = record.block.count
        cache = (record, 0)
    }

    init(borrowing record: LargeRecord, key: UInt64, sequence: UInt64, session: SessionRef) {
        self.key = key
        self.session = session
        self.sequence = sequence
        size = record.count
        borrowed = record
    }

    /// Whether so many readers share a block that each one's part is small.
    static func isCheap(_ block: SharedBlock) -> Bool {
        block.count <= heldBytesMax * readers(of: block)
    }

    /// Two of a shared block's references belong to its first reader.
    private static func readers(of block: SharedBlock) -> Int { max(block.references - 1, 1) }

    var hasStalled: Bool { stalledAt > 0 }
    var isIdle: Bool { idleReviews >= Self.idleReviewsMax }
    var isComplete: Bool { position == size }
    var cachedRecord: HeldRecord? { cache?.record }
    var hasBytes: Bool { cache != nil || borrowed != nil }

    /// The next bytes, which are valid until the download changes.
    var cachedBytes: UnsafeRawBufferPointer? {
        if let borrowed { return UnsafeRawBufferPointer(rebasing: borrowed.bytes[position...]) }
        return cache.map {
            UnsafeRawBufferPointer(rebasing: $0.record.block.bytes[(position - $0.start)...])
        }
    }

    var pieceBytes: Int {
        position - stalledAt < Self.burstBytesMin ? Self.smallPieceBytes : Self.largePieceBytes
    }

    /// The bytes to read next. Access checks and traces need the whole message at its start.
    var nextRead: Range<Int> {
        let count = max(Self.readBytesMin, size / Self.readsMax, 2 * (position - stalledAt))
        return position..<(position == 0 ? size : min(position + count, size))
    }

    /// Takes the whole message, or a slice that starts at `position`.
    func keep(_ record: HeldRecord) {
        cache = (record, record.block.count == size ? 0 : position)
        borrowed = nil
        idleReviews = 0
    }

    /// Takes the whole message.
    func borrow(_ record: LargeRecord) {
        cache = nil
        borrowed = record
    }

    func advance(by count: Int) {
        position += count
        idleReviews = 0
        if cachedBytes?.isEmpty == true { cancel() }
    }

    /// Counts a review at which the client took nothing, and drops the cache if it is slow. A whole
    /// message stays if it is cheap or there is room for it. Returns the bytes that become free.
    func recordIdle(isMemoryFull: Bool, hasRoom: Bool) -> Int {
        idleReviews += 1
        guard isMemoryFull || isIdle else { return 0 }
        stalledAt = position
        guard let block = cache?.record.block, block.count > size / Self.readsMax,
            block.count < size || !(hasRoom || Self.isCheap(block))
        else { return 0 }
        let freed = Self.readers(of: block) == 1 ? block.count : 0
        cache = nil
        return freed
    }

    func cancel() {
        cache = nil
        borrowed = nil
    }
}
