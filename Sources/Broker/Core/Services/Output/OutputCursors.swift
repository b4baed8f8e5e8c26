import Base

/// Write cursors into the space that connections have claimed in their output buffers. They are
/// valid until the end of the turn.
///
/// ```
///   first packet of a turn: port.claimOutput -> a cursor
///   each further packet:    advance the cursor by its size    (no call, no lookup)
///   out of room, close, a shared payload, or end of turn: port.commitOutput
/// ```
/// A session refers to its cursor by index. Bounded by the number of connections written to in one
/// turn.
struct OutputCursors: ~Copyable {
    struct Cursor {
        /// The address at which the next packet is written.
        var position: UnsafeMutableRawPointer
        /// The bytes left after the cursor. `written` is the bytes written before it.
        var room: Int
        var written: Int
        /// The connection's unsent output, in bytes, when the space was claimed.
        var before: Int
        /// The session that owns the cursor, or nil once the cursor is committed. The pointer stays
        /// valid because sessions do not move in memory and commit their cursor before they are
        /// freed.
        var session: SessionHandle?
    }

    private var cursors: UnsafeMutablePointer<Cursor>
    private var capacity = 64
    private(set) var count: Int32 = 0

    init() { cursors = .allocate(capacity: capacity) }

    deinit { cursors.deallocate() }

    @inline(__always)
    subscript(pointer index: Int32) -> UnsafeMutablePointer<Cursor> { cursors + Int(index) }

    mutating func add(_ cursor: Cursor) -> Int32 {
        if Int(count) == capacity {
            let larger = UnsafeMutablePointer<Cursor>.allocate(capacity: capacity * 2)
            larger.moveInitialize(from: cursors, count: capacity)
            cursors.deallocate()
            cursors = larger
            capacity *= 2
        }
        (cursors + Int(count)).initialize(to: cursor)
        count += 1
        return count - 1
    }

    mutating func removeAll() { count = 0 }
}
