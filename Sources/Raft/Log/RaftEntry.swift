/// What an entry of the log is for.
package enum EntryKind: UInt8, Sendable {
    /// A command of the state machine; without payload, the entry with which a leader begins.
    case command = 0
    /// A change of one replica, in the older form of the log.
    case singleChange = 1
    case configurationChange = 2
}

/// Where an entry stands: no two entries of one term and index are ever different.
package struct EntryID: Equatable, Sendable {
    package var term: UInt64
    package var index: UInt64

    package init(term: UInt64, index: UInt64) {
        self.term = term
        self.index = index
    }
}

/// An entry of the replicated log. Its payload is shared, never copied, on its way through
/// messages, store and state machine.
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

    /// What the entry weighs against limits of messages: its payload and its numbers, each by its
    /// length in groups of seven bits, as the common scripts count.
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

    /// Bytes of payload: the entry with which a leader begins weighs nothing.
    package var payloadByteCount: UInt64 { reduce(0) { $0 &+ UInt64($1.payload.count) } }

    /// How many entries from `start` on weigh at most `weightMax`, but one in any case.
    func countWithin(_ weightMax: UInt64, from start: Int, to end: Int) -> Int {
        if weightMax == .max { return end - start }
        var weight: UInt64 = 0
        for position in start..<end {
            weight &+= self[position].weight
            if weight > weightMax, position > start { return position - start }
        }
        return end - start
    }

    /// A part; the whole is shared.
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
