/// The type of a log entry.
package enum EntryKind: UInt8, Sendable {
    /// A state machine command. With an empty payload, it is the no-op entry that a new leader
    /// appends.
    case command = 0
    /// A configuration change of a single replica, in the legacy format.
    case singleChange = 1
    case configurationChange = 2
}

/// The term and index of an entry. Two entries with the same term and index are always identical.
package struct EntryID: Equatable, Sendable {
    package var term: UInt64
    package var index: UInt64

    package init(term: UInt64, index: UInt64) {
        self.term = term
        self.index = index
    }
}

/// An entry in the replicated log. Its payload is shared, never copied, as it passes through
/// messages, storage and the state machine.
package struct RaftEntry: Equatable, Sendable {
    package var term: UInt64
    package var index: UInt64
    package var kind: EntryKind
    package var payload: [UInt8]

    package init(
        term: UInt64 = 0, index: UInt64 = 0, kind: EntryKind = .command, payload: [UInt8] = []
    ) {
        self.term = term
        self.index = index
        self.kind = kind
        self.payload = payload
    }

    package var id: EntryID { EntryID(term: term, index: index) }

    /// The entry's size as counted against message limits: its payload plus its numbers, each at
    /// its varint length (groups of seven bits). This matches the sizes in the shared test scripts.
    package var weight: UInt64 {
        let count = UInt64(payload.count)
        let numbers = 4 + Self.groups(of: term) + Self.groups(of: index)
        return numbers + (count == 0 ? 0 : 1 + Self.groups(of: count) + count)
    }

    private static func groups(of number: UInt64) -> UInt64 {
        UInt64(70 - (number | 1).leadingZeroBitCount) / 7
    }
}

extension [RaftEntry] {
    package var weight: UInt64 { reduce(0) { $0 &+ $1.weight } }

    /// The total payload size in bytes. A new leader's empty entry counts as zero.
    package var payloadByteCount: UInt64 { reduce(0) { $0 &+ UInt64($1.payload.count) } }

    /// Returns how many entries from `start` fit within `weightMax`. The first entry is always
    /// included.
    func countWithin(_ weightMax: UInt64, from start: Int, to end: Int) -> Int {
        if weightMax == .max { return end - start }
        var weight: UInt64 = 0
        for position in start..<end {
            weight &+= self[position].weight
            if weight > weightMax, position > start { return position - start }
        }
        return end - start
    }

    /// Returns the entries in `range`. If that is the whole array, its storage is shared instead of
    /// copied.
    func part(_ range: Range<Int>) -> [RaftEntry] {
        range.count == count ? self : Array(self[range])
    }
}

extension EntryKind: CustomStringConvertible {
    package var description: String {
        switch self {
        case .command: "EntryNormal"
        case .singleChange: "EntryConfChange"
        case .configurationChange: "EntryConfChangeV2"
        }
    }
}
