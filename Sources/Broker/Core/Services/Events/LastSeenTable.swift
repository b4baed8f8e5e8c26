/// When the accepted connections of recent clients ended, so that `why` can tell that a client has
/// overcome a refusal. A clean session leaves no other trace.
///
/// A cache of fixed size in which a client may replace another, so a missing time proves nothing.
/// Owned by one worker. A client is identified by its publisher hash.
struct LastSeenTable: ~Copyable {
    private static var cellCount: Int { 2_048 }

    private let cells: UnsafeMutablePointer<(client: UInt64, milliseconds: UInt64)>

    init() {
        cells = .allocate(capacity: Self.cellCount)
        cells.initialize(repeating: (0, 0), count: Self.cellCount)
    }

    deinit { cells.deallocate() }

    @inline(__always)
    mutating func record(_ client: UInt64, at milliseconds: UInt64) {
        cells[Int(client % UInt64(Self.cellCount))] = (client, milliseconds)
    }

    /// Milliseconds since 1970, or 0.
    func time(of client: UInt64) -> UInt64 {
        let cell = cells[Int(client % UInt64(Self.cellCount))]
        return cell.client == client ? cell.milliseconds : 0
    }
}
