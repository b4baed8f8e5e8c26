import Base

/// Removes chosen entries from the queues of one tenant. Its result is a `WithdrawResult`.
///
/// A replica cannot read its store while it applies a command, so the leader finds the entries,
/// and the command has the fields of their rows. As with a `PageInCommand`, those apply only while
/// the queue is as the leader has seen it, which makes a retry safe.
package struct WithdrawCommand: Equatable, Sendable, WireRecord {
    struct Entry: Equatable, Sendable, WireRecord {
        var sequence: UInt64 = 0
        var flags: UInt8 = 0
        var byteCount: UInt32 = 0

        static var blank: Self { Self() }

        mutating func code(_ wire: inout Wire) {
            wire.field(&sequence)
            wire.field(&flags)
            wire.field(&byteCount)
        }
    }

    /// Changes whenever a queue's entries may have been sent, or have moved in or out of memory.
    struct QueueState: Equatable, Sendable, WireRecord {
        var incarnation: UInt64 = 0
        var ownerEpoch: UInt64 = 0
        var sentThrough: UInt64 = 0
        /// 0 if nothing is paged.
        var firstPaged: UInt64 = 0
        var gapSequences: UInt64 = 0

        static var blank: Self { Self() }

        mutating func code(_ wire: inout Wire) {
            wire.field(&incarnation)
            wire.field(&ownerEpoch)
            wire.field(&sentThrough)
            wire.field(&firstPaged)
            wire.field(&gapSequences)
        }
    }

    struct Queue: Equatable, Sendable, WireRecord {
        var clientID: [UInt8] = []
        var state = QueueState()
        /// See `WithdrawalPosition.isCounted`.
        var isCounted = false
        /// In the order of their sequences.
        var entries: [Entry] = []

        var counts: WithdrawalCounts {
            var counts = WithdrawalCounts()
            counts.sessions = isCounted ? 0 : 1
            counts.messages = entries.count
            counts.bytes = entries.reduce(0) { $0 + Int($1.byteCount) }
            return counts
        }

        static var blank: Self { Self() }

        mutating func code(_ wire: inout Wire) {
            wire.bytes16(&clientID)
            wire.field(&state)
            wire.field(&isCounted)
            wire.list(&entries, .u16)
            wire.require(zip(entries, entries.dropFirst()).allSatisfy { $0.sequence < $1.sequence })
        }
    }

    var tenant: [UInt8] = []
    var queues: [Queue] = []

    package var isEmpty: Bool { queues.isEmpty }

    package static var blank: Self { Self() }

    package mutating func code(_ wire: inout Wire) {
        wire.bytes16(&tenant)
        wire.list(&queues, .u16)
    }
}

/// The result of a `WithdrawCommand`.
package struct WithdrawResult: Equatable, Sendable, InboxResponse {
    var counts = WithdrawalCounts()
    /// A queue has changed or moved since it was searched, and nothing was removed from it.
    package internal(set) var isStale = false

    package static var blank: Self { Self() }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&counts)
        wire.field(&isStale)
    }
}
