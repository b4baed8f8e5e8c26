/// Whether the replicated state has a connection for a record, and where an offline one's queue is.
enum SessionPresence: Equatable {
    /// With the index in the table of connections.
    case connected(Int32)
    case offline
    /// Offline, and the queue is in this cell of `PackedQueues`.
    case packed(cell: Int32)

    /// Four bytes instead of the enum's five, because a node holds millions of records.
    struct Compact {
        /// The connection's index, -1, or -2 minus the cell.
        fileprivate let number: Int32

        @inline(__always)
        init(_ presence: SessionPresence) {
            number =
                switch presence {
                case .connected(let index): index
                case .offline: -1
                case .packed(let cell): -2 &- cell
                }
        }

        @inline(__always)
        var isConnected: Bool { number >= 0 }

        /// The record must be connected.
        @inline(__always)
        var connection: Int32 { number }
    }

    @inline(__always)
    init(_ compact: Compact) {
        let number = compact.number
        self =
            number >= 0 ? .connected(number) : number == -1 ? .offline : .packed(cell: -2 &- number)
    }
}
