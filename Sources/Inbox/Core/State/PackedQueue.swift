import Base

/// A parked queue in 16 bytes. Its entries are the session's newest sequences, and are all paged.
struct PackedQueue {
    /// A longer queue is so large on disk that its `SessionQueue` does not matter.
    static var messagesMax: UInt32 { 4_096 }

    let bytes: UInt32
    let messages: UInt16
    let qos0Messages: UInt16
    let lastBlock: PagedBlock.Sum
    let wasNearlyFull: Bool
}

/// The packed queues of one range. Owned by its machine; at most one for each offline session.
///
/// A session refers to its packed queue through `Session.connection`, which it does not need while
/// it is offline. Each replica packs by itself, and packing changes no replicated state.
struct PackedQueues: ~Copyable {
    private var cells = Slab<PackedQueue>()
    /// The records whose queues the current call has parked or unpacked.
    private var candidates: [SessionParts] = []

    var byteCount: Int { cells.byteCount }
    var hasCandidates: Bool { !candidates.isEmpty }

    /// Maps a cell to a value of `Session.connection` below -1, and back.
    private static func flipped(_ index: Int32) -> Int32 { -2 - index }

    subscript(session: UnsafeMutablePointer<Session>) -> PackedQueue? {
        let cell = Self.flipped(session.pointee.connection)
        return cell < 0 ? nil : cells[pointer: cell].pointee
    }

    mutating func put(_ queue: PackedQueue, of session: UnsafeMutablePointer<Session>) {
        invariant(session.pointee.connection == -1, "a packed queue needs an offline session")
        session.pointee.connection = Self.flipped(cells.insert(queue))
    }

    /// The session must have a packed queue.
    mutating func take(of session: UnsafeMutablePointer<Session>) -> PackedQueue {
        cells.remove(Self.flipped(exchange(&session.pointee.connection, with: -1)))
    }

    mutating func releaseEmptyChunks() { cells.releaseEmptyChunks() }

    mutating func addCandidate(_ parts: SessionParts) { candidates.append(parts) }
    mutating func nextCandidate() -> SessionParts? { candidates.popLast() }
}
