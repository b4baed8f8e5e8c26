import Base

/// A record of the range: a stored session, a group's inbox, or what is left of one.
///
/// 120 bytes, and one allocation for its bytes; `SessionParts` only where there are any.
struct Session: ~Copyable {
    /// What the record is.
    enum Kind: UInt8 {
        /// No session or group: kept until its outbox, intents, idempotency keys and, of a group,
        /// known sources are done with.
        case residue = 0
        case stored = 1
        /// A transient session with a will, kept while it is owned.
        case willOnly = 2
        /// The inbox of a shared group.
        case group = 3
    }

    var bytes: SessionBytes
    var tenant: UInt32
    var bucket: UInt16
    var kind: Kind
    /// See `QueueLimits.storedPolicy`.
    private var storedPolicy: UInt8 = 0
    /// Changed by `SessionTable.setIncarnation`.
    fileprivate(set) var incarnation: UInt64 = 0
    var ownerEpoch: UInt64 = 0
    var expirySeconds: UInt32 = 0
    private var messagesMax: UInt32 = 0
    private var storedBytesMax: UInt32 = 0
    var subscriptionCount: UInt32 = 0
    /// Range time in milliseconds when the session ends, 0 if it is attached or never expires.
    var expiresAt: UInt64 = 0
    /// Sequence of the next entry; from 1.
    var nextSequence: UInt64 = 1
    /// Entries up to here may have been sent to the client.
    var sentThrough: UInt64 = 0
    /// Number of the next intent or will; from 1.
    var nextNumber: UInt64 = 1
    /// The time for which the queue of timers has this record, in range time.
    fileprivate(set) var scheduledDue: UInt64 = 0
    /// Where that queue has it, or -1.
    var timerPosition: Int32 = -1
    /// Index in the table of connections, while a connection holds the session by the log; or -1.
    var connection: Int32 = -1
    var nextInBucket: Int32 = -1
    var previousInBucket: Int32 = -1
    /// Queue, extras, pusher and leases are in it.
    var parts: SessionParts?

    init(bytes: consuming SessionBytes, tenant: UInt32, bucket: UInt16, kind: Kind) {
        self.bytes = bytes
        self.tenant = tenant
        self.bucket = bucket
        self.kind = kind
    }

    /// Bounds of the queue.
    var limits: QueueLimits {
        get {
            QueueLimits(
                messagesMax: messagesMax, storedBytesMax: storedBytesMax,
                storedPolicy: storedPolicy)
        }
        set {
            messagesMax = newValue.messagesMax
            storedBytesMax = newValue.storedBytesMax
            storedPolicy = newValue.storedPolicy
        }
    }

    /// Whether the log says that a subscriber is connected: the session's client, or a member of
    /// the group.
    var hasConnectedSubscriber: Bool {
        connection >= 0 || kind == .group && extras?.hasConnectedMember == true
    }

    /// Whether entries can be inserted.
    var hasQueue: Bool { kind == .stored || kind == .group }
}

/// Where the connection of an attached session lives, as the log says.
struct SessionConnection {
    var address: WorkerAddress
    var token: UInt64
    /// The life of its node.
    var epoch: LivenessEpoch
}

/// All records of the range: found by tenant and client id, walked by bucket.
struct SessionTable: ~Copyable {
    private var slab = Slab<Session>()
    private var table = IndexTable()
    private var timers = TimerQueue()
    /// First record of each bucket; allocated with the first record (256 KiB).
    private var heads: UnsafeMutablePointer<Int32>?
    private let hash: TableHash

    init(hash: TableHash) { self.hash = hash }

    deinit {
        if let heads {
            for bucket in 0..<65_536 {
                var index = heads[bucket]
                while index >= 0 {
                    let next = slab[pointer: index].pointee.nextInBucket
                    slab[pointer: index].deinitialize(count: 1)
                    index = next
                }
            }
            heads.deallocate()
        }
    }

    var count: Int { slab.count }
    /// Bytes held by cells, table, timers and bucket heads, without sessions' own allocations.
    var byteCount: Int {
        slab.byteCount + table.byteCount + timers.byteCount + (heads == nil ? 0 : 65_536 * 4)
    }

    @inline(__always)
    subscript(index: Int32) -> UnsafeMutablePointer<Session> { slab[pointer: index] }

    @inline(__always)
    private func tag(_ tenant: UInt32, _ clientID: UnsafeRawBufferPointer) -> UInt32 {
        UInt32(truncatingIfNeeded: hash.hash(clientID, salt: UInt64(tenant) &+ 1))
    }

    /// The record of a client id, or -1.
    @inline(__always)
    func find(_ tenant: UInt32, _ clientID: UnsafeRawBufferPointer) -> Int32 {
        table.find(tag(tenant, clientID)) { index in
            let session = slab[pointer: index]
            return session.pointee.tenant == tenant
                && equal(session.pointee.bytes.clientID, clientID)
        }
    }

    /// A new record.
    mutating func insert(
        tenant: UInt32, bucket: UInt16, clientID: UnsafeRawBufferPointer, kind: Session.Kind
    ) -> Int32 {
        let index = slab.insert(
            Session(
                bytes: SessionBytes(clientID: clientID), tenant: tenant, bucket: bucket, kind: kind)
        )
        table.insert(tag(tenant, clientID), index)
        link(index)
        return index
    }

    private mutating func link(_ index: Int32) {
        if heads == nil {
            heads = .allocate(capacity: 65_536)
            heads?.initialize(repeating: -1, count: 65_536)
        }
        guard let heads else { return }
        let session = slab[pointer: index]
        let bucket = Int(session.pointee.bucket)
        session.pointee.nextInBucket = heads[bucket]
        session.pointee.previousInBucket = -1
        if heads[bucket] >= 0 { slab[pointer: heads[bucket]].pointee.previousInBucket = index }
        heads[bucket] = index
    }

    private mutating func unlink(_ index: Int32) {
        let session = slab[pointer: index]
        let next = session.pointee.nextInBucket
        let previous = session.pointee.previousInBucket
        if next >= 0 { slab[pointer: next].pointee.previousInBucket = previous }
        if previous >= 0 {
            slab[pointer: previous].pointee.nextInBucket = next
        } else {
            heads?[Int(session.pointee.bucket)] = next
        }
    }

    /// Takes a record out.
    @discardableResult
    mutating func remove(_ index: Int32) -> Session {
        unlink(index)
        unschedule(index)
        let session = slab[pointer: index]
        session.pointee.parts?.session = -1
        table.remove(tag(session.pointee.tenant, session.pointee.bytes.clientID), index)
        return slab.remove(index)
    }

    /// Puts a record that another table held; its tenant is a number of this machine already.
    mutating func adopt(_ record: consuming Session) -> Int32 {
        let index = slab.insert(record)
        let cell = slab[pointer: index]
        cell.pointee.parts = cell.pointee.parts?.moved()
        table.insert(tag(cell.pointee.tenant, cell.pointee.bytes.clientID), index)
        link(index)
        return index
    }

    // MARK: Timers

    /// The record to be looked at next, and when; nil if there is none.
    var firstScheduled: (session: Int32, due: UInt64)? {
        let first = timers.first
        return first < 0 ? nil : (first, slab[pointer: first].pointee.scheduledDue)
    }

    /// Sees to it that a record is looked at when `due` has come, or earlier.
    mutating func schedule(_ index: Int32, due: UInt64) {
        let session = slab[pointer: index]
        if session.pointee.timerPosition < 0 {
            session.pointee.scheduledDue = due
            timers.insert(index, slab)
        } else if due < session.pointee.scheduledDue {
            session.pointee.scheduledDue = due
            timers.reorder(index, slab)
        }
    }

    mutating func unschedule(_ index: Int32) {
        if slab[pointer: index].pointee.timerPosition >= 0 { timers.remove(index, slab) }
    }

    /// The incarnation decides between timers of the same time.
    mutating func setIncarnation(_ index: Int32, _ incarnation: UInt64) {
        let session = slab[pointer: index]
        session.pointee.incarnation = incarnation
        if session.pointee.timerPosition >= 0 { timers.reorder(index, slab) }
    }

    /// The records of a bucket, in no particular order.
    func forEach(inBucket bucket: Int, _ body: (Int32) -> Void) {
        guard let heads else { return }
        var index = heads[bucket]
        while index >= 0 {
            let next = slab[pointer: index].pointee.nextInBucket
            body(index)
            index = next
        }
    }

    func isEmpty(bucket: Int) -> Bool { heads.map { $0[bucket] < 0 } ?? true }
}

/// Bodies that several queues of the range share, counted by the entries that refer to them.
struct BodyTable: ~Copyable {
    /// A body in the engine.
    struct Body {
        var id: BodyID
        var bucket: UInt16
        /// Entries that refer to it.
        var count: UInt32
        var byteCount: UInt32
    }

    private struct Key: Hashable {
        var id: BodyID
        var bucket: UInt16
    }

    private var slab = Slab<Body>()
    /// Only while loading: entries name bodies by key.
    private var byKey: [Key: Int32] = [:]

    init() {}

    var count: Int { slab.count }

    subscript(index: Int32) -> UnsafeMutablePointer<Body> { slab[pointer: index] }

    mutating func insert(_ body: Body) -> Int32 { slab.insert(body) }
    mutating func remove(_ index: Int32) { slab.remove(index) }

    /// The body that a loaded entry names, with one more entry.
    mutating func retainLoaded(_ id: BodyID, bucket: UInt16, byteCount: UInt32) -> Int32 {
        let key = Key(id: id, bucket: bucket)
        if let known = byKey[key] {
            slab[pointer: known].pointee.count += 1
            return known
        }
        let index = slab.insert(Body(id: id, bucket: bucket, count: 1, byteCount: byteCount))
        byKey[key] = index
        return index
    }

    mutating func finishLoading() {
        if !byKey.isEmpty { byKey = [:] }
    }
}
