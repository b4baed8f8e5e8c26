/// The connections of one loop that have output to flush. Each has the flag `dirty`, and is in one
/// of the two lists.
///
/// A broadcast is a large block that very many connections send. Flushing them all at once would
/// stop the loop's other clients for seconds, so they take turns.
struct WriteSchedule: ~Copyable {
    /// A block of this size that more connections share is a broadcast.
    static var broadcastBytesMin: Int { 64 << 10 }
    static var broadcastReferences: Int { 256 }
    /// The connections that send a broadcast in one turn, which bounds the length of the turn.
    static var broadcastsPerTurn: Int { 64 }
    /// The bytes that a connection may send in its turn.
    static var broadcastWriteMax: Int { 64 << 10 }
    /// `TCP_NOTSENT_LOWAT` of a connection that has been sent a broadcast. The kernel would
    /// otherwise hold gigabytes of copies.
    static var broadcastUnsentMax: Int { 16 << 10 }

    /// Flushed at the end of this turn.
    var dirty = ConnectionList()
    var broadcasts = ConnectionList()
    /// By the address of the connection's record. Never iterated.
    var gaps: [UnsafeMutablePointer<ConnectionRecord>: OutputGap] = [:]

    var isEmpty: Bool { dirty.isEmpty && broadcasts.isEmpty }
}
