import Base
import MQTT

/// One record of the range: a persistent session, a group's inbox, or the state that remains after
/// one has ended.
///
/// A record takes 120 bytes plus one allocation for `bytes`. `SessionParts` is allocated only when
/// needed.
struct Session: ~Copyable {
    /// The type of a record.
    enum Kind: UInt8 {
        /// Neither a session nor a group. The record is kept until its outbox entries and intents
        /// are complete and its idempotency keys and, for a group, its deduplication state have
        /// expired.
        case residue = 0
        case stored = 1
        /// A transient session that has a will or is tracked. The record is kept while the session
        /// has an owner.
        case willOnly = 2
        /// The inbox of a shared group.
        case group = 3

        /// A flag beside the kind in a meta row: the connection's send window is stored.
        static var hasSendWindow: UInt8 { 128 }

        init?(stored byte: UInt8) { self.init(rawValue: byte & ~Self.hasSendWindow) }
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
    /// Holds `expiresAt`, and `hasDroppedRetained` and `wasClosedByStop` in its lowest two bits.
    private var storedExpiry: UInt64 = 0
    /// The sequence number of the next entry, starting at 1.
    var nextSequence: UInt64 = 1
    /// Entries up to this sequence number may have been sent to the client.
    var sentThrough: UInt64 = 0
    /// The number of the next intent or will, starting at 1.
    var nextNumber: UInt64 = 1
    /// The deadline under which this record is in the timer queue, in range time.
    fileprivate(set) var scheduledDue: UInt64 = 0
    /// The record's position in the timer queue, or -1.
    var timerPosition: Int32 = -1
    private var compactPresence = SessionPresence.Compact(.offline)
    var nextInBucket: Int32 = -1
    var previousInBucket: Int32 = -1
    /// Holds the queue, extras and leases.
    var parts: SessionParts?

    init(bytes: consuming SessionBytes, tenant: UInt32, bucket: UInt16, kind: Kind) {
        self.bytes = bytes
        self.tenant = tenant
        self.bucket = bucket
        self.kind = kind
    }

    /// The limits of the queue.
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

    var presence: SessionPresence {
        @inline(__always) get { SessionPresence(compactPresence) }
        @inline(__always) set { compactPresence = SessionPresence.Compact(newValue) }
    }

    @inline(__always)
    var isConnected: Bool { compactPresence.isConnected }

    /// The index in the table of connections. The record must be connected.
    @inline(__always)
    var connection: Int32 { compactPresence.connection }

    var role: QueueRole { QueueRole(bytes.clientID) }

    /// Whether a subscriber is connected according to the replicated state. The subscriber is the
    /// session's client or a member of the group.
    var hasConnectedSubscriber: Bool {
        isConnected || kind == .group && extras?.group.hasConnectedMember == true
    }

    /// The time of the disconnection plus `expirySeconds`, in milliseconds of range time. 0 if the
    /// session is attached, or if it never expires and was stored by an earlier release. Setting it
    /// clears `wasClosedByStop`.
    var expiresAt: UInt64 {
        get { storedExpiry >> 2 }
        set { storedExpiry = min(newValue, .max >> 2) << 2 | storedExpiry & 2 }
    }

    /// Whether a stop or a drain closed the last connection. See `InboxMachine+SessionExpiry`.
    var wasClosedByStop: Bool {
        get { storedExpiry & 1 != 0 }
        set { storedExpiry = storedExpiry & ~1 | (newValue ? 1 : 0) }
    }

    /// Whether the queue has had no room for a retained message. An attach to an empty queue clears
    /// it. Set from `ClusterVersion.retention`.
    var hasDroppedRetained: Bool {
        get { storedExpiry & 2 != 0 }
        set { storedExpiry = storedExpiry & ~2 | (newValue ? 2 : 0) }
    }

    /// When the session expires. Nil if it is attached or never expires.
    var expiryDeadline: UInt64? { expiresAt == 0 || expirySeconds == .max ? nil : expiresAt }

    /// When the client disconnected, in milliseconds of range time. Nil if it is attached or the
    /// time is not known.
    var offlineSince: UInt64? {
        expiresAt == 0 ? nil : expiresAt - min(expiresAt, UInt64(expirySeconds) * 1_000)
    }

    /// Whether entries can be inserted.
    var hasQueue: Bool { kind == .stored || kind == .group }
}

/// All records of the range, with lookup by tenant and client ID and iteration by bucket.
struct SessionTable: ~Copyable {
    private var slab = Slab<Session>()
    private var table = IndexTable()
    private var timers = TimerQueue()
    private var heads = BucketHeads()
    private let hash: TableHash

    init(hash: TableHash) { self.hash = hash }

    deinit {
        var bucket = 0
        while let occupied = heads.firstOccupied(from: bucket) {
            var index = heads[occupied]
            while index >= 0 {
                let next = slab[pointer: index].pointee.nextInBucket
                slab[pointer: index].deinitialize(count: 1)
                index = next
            }
            bucket = occupied + 1
        }
    }

    var count: Int { slab.count }
    /// Bytes held by cells, table, timers and bucket heads, without sessions' own allocations.
    var byteCount: Int {
        slab.byteCount + table.byteCount + timers.byteCount + heads.byteCount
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

    /// Creates a record and returns its index.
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
            heads[Int(session.pointee.bucket)] = next
        }
    }

    /// Removes a record and returns it.
    @discardableResult
    mutating func remove(_ index: Int32) -> Session {
        unlink(index)
        unschedule(index)
        let session = slab[pointer: index]
        session.pointee.parts?.session = -1
        table.remove(tag(session.pointee.tenant, session.pointee.bytes.clientID), index)
        return slab.remove(index)
    }

    /// Inserts a record from another table. Its `tenant` must already be a tenant number of this
    /// state machine.
    mutating func adopt(_ record: consuming Session) -> Int32 {
        let index = slab.insert(record)
        let cell = slab[pointer: index]
        cell.pointee.parts = cell.pointee.parts?.moved()
        table.insert(tag(cell.pointee.tenant, cell.pointee.bytes.clientID), index)
        link(index)
        return index
    }

    // MARK: Timers

    /// The record with the earliest timer, and its deadline. Nil if no timer is armed.
    var firstScheduled: (session: Int32, due: UInt64)? {
        let first = timers.first
        return first < 0 ? nil : (first, slab[pointer: first].pointee.scheduledDue)
    }

    /// Arms a record's timer for `due`, unless it is already armed for an earlier time.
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

    /// Sets the incarnation and reorders the timer, because the incarnation breaks ties between
    /// equal deadlines.
    mutating func setIncarnation(_ index: Int32, _ incarnation: UInt64) {
        let session = slab[pointer: index]
        session.pointee.incarnation = incarnation
        if session.pointee.timerPosition >= 0 { timers.reorder(index, slab) }
    }

    /// Calls `body` for each record of a bucket, in no particular order.
    func forEach(inBucket bucket: Int, _ body: (Int32) -> Void) {
        var index = heads[bucket]
        while index >= 0 {
            let next = slab[pointer: index].pointee.nextInBucket
            body(index)
            index = next
        }
    }

    /// Calls `body` for each record, in the order of the buckets.
    func forEach(_ body: (Int32) -> Void) {
        var bucket = 0
        while let occupied = heads.firstOccupied(from: bucket) {
            forEach(inBucket: occupied, body)
            bucket = occupied + 1
        }
    }

    /// The first bucket at or after `start` that has a record.
    func firstOccupiedBucket(from start: Int) -> Int? { heads.firstOccupied(from: start) }

    mutating func releaseEmptyChunks() { slab.releaseEmptyChunks() }

    /// Frees the memory of the buckets that a split has emptied.
    mutating func freeEmptyBuckets() { heads.freeEmptyPages() }
}
