import Base

/// A parked queue in 24 bytes. Its entries are all paged, and end with the session's sequences.
struct PackedQueue {
    /// A longer queue is so large on disk that its `SessionQueue` does not matter.
    static var messagesMax: UInt32 { 4_096 }
    /// Unpacking takes time in proportion to the sequences, including those in gaps.
    static var spanMax: Int { 65_536 }

    /// What a queue with shared bodies needs in addition.
    struct Shared {
        let bodies: BodyRuns
        /// What the queue counts towards its tenant's storage.
        let storedBytes: Int
    }

    /// What a queue with expiring messages needs in addition.
    struct Expiring: Equatable {
        var gaps = PagedGaps()
        var sweep = SweepPlan()
    }

    /// The state that only some queues have.
    struct Extras {
        var shared: Shared?
        var denied = DeniedEntries()
        var expiring = Expiring()
    }

    let scanTime: ScanTime
    let bytes: UInt32
    let messages: UInt16
    let qos0Messages: UInt16
    let lastBlock: PagedBlock.Sum
    let wasNearlyFull: Bool
}

/// The packed queues of one range. Owned by its machine; at most one for each offline session.
///
/// A session refers to its packed queue through `Session.presence`, which needs no connection while
/// it is offline. Each replica packs by itself, and packing changes no replicated state.
struct PackedQueues: ~Copyable {
    private var cells = Slab<PackedQueue>()
    /// By cell. It ends at the last cell that has had shared bodies.
    private var shared: [PackedQueue.Shared?] = []
    /// By cell. It ends at the last cell that has had denied messages.
    private var denied: [DeniedEntries] = []
    /// By cell. It ends at the last cell that has had expiring messages.
    private var expiring: [PackedQueue.Expiring] = []
    /// The records whose queues the current call has parked or unpacked.
    private var candidates: [SessionParts] = []

    var byteCount: Int { cells.byteCount }
    var hasCandidates: Bool { !candidates.isEmpty }

    subscript(session: UnsafeMutablePointer<Session>) -> PackedQueue? {
        guard case .packed(let cell) = session.pointee.presence else { return nil }
        return cells[pointer: cell].pointee
    }

    mutating func put(
        _ queue: PackedQueue, _ extras: PackedQueue.Extras,
        of session: UnsafeMutablePointer<Session>
    ) {
        invariant(session.pointee.presence == .offline, "a packed queue needs an offline session")
        let cell = cells.insert(queue)
        session.pointee.presence = .packed(cell: cell)
        if !extras.denied.isEmpty { denied.set(extras.denied, at: cell, else: DeniedEntries()) }
        if extras.shared != nil { shared.set(extras.shared, at: cell, else: nil) }
        if extras.expiring != .init() { expiring.set(extras.expiring, at: cell, else: .init()) }
    }

    /// The session must have a packed queue.
    mutating func take(of session: UnsafeMutablePointer<Session>) -> (
        PackedQueue, PackedQueue.Extras
    ) {
        guard case .packed(let cell) = session.pointee.presence else {
            invariantFailed("the session has no packed queue")
        }
        session.pointee.presence = .offline
        var extras = PackedQueue.Extras()
        if cell < denied.count { swap(&extras.denied, &denied[Int(cell)]) }
        if cell < shared.count { swap(&extras.shared, &shared[Int(cell)]) }
        if cell < expiring.count { swap(&extras.expiring, &expiring[Int(cell)]) }
        return (cells.remove(cell), extras)
    }

    mutating func releaseEmptyChunks() { cells.releaseEmptyChunks() }

    mutating func addCandidate(_ parts: SessionParts) { candidates.append(parts) }
    mutating func nextCandidate() -> SessionParts? { candidates.popLast() }
}

extension Array {
    /// Sets an element, after extending the array up to it with `empty`.
    fileprivate mutating func set(_ element: Element, at cell: Int32, else empty: Element) {
        while count <= cell { append(empty) }
        self[Int(cell)] = element
    }
}
