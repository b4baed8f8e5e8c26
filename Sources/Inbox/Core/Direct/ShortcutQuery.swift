import Base

/// Asks to which connections a publisher's worker may send a queue's messages directly.
package struct ShortcutQuery: Equatable, Sendable, WireRecord {
    package var queue: SessionName
    /// That of a client's session. It is ignored for a group.
    package var incarnation: UInt64
    package var asker: WorkerAddress
    /// The messages that the asker delivers directly in 1,000 seconds, at its recent rate.
    package var rate: UInt64

    package init(queue: SessionName, incarnation: UInt64, asker: WorkerAddress, rate: UInt64) {
        self.queue = queue
        self.incarnation = incarnation
        self.asker = asker
        self.rate = rate
    }

    package static var blank: Self { Self(queue: .blank, incarnation: 0, asker: .blank, rate: 0) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&queue)
        wire.field(&incarnation)
        wire.field(&asker)
        wire.field(&rate)
    }
}

/// The response to a `ShortcutQuery`.
package struct ShortcutResponse: Equatable, Sendable, InboxResponse {
    /// The connection of a session, or of a group's member.
    package struct Connection: Equatable, Sendable, WireRecord {
        package var address: WorkerAddress
        package var token: UInt64
        package var ownerEpoch: OwnerEpoch
        /// The newest entry that the connection holds, or 0. A direct message must follow it.
        package var after: UInt64

        package static var blank: Self {
            Self(address: .blank, token: 0, ownerEpoch: .none, after: 0)
        }

        package mutating func code(_ wire: inout Wire) {
            wire.field(&address)
            wire.field(&token)
            wire.field(&ownerEpoch)
            wire.field(&after)
        }
    }

    /// A group with more online members has no shortcut.
    package static var connectionsMax: Int { 64 }

    /// Empty if the queue has an entry that no connection holds.
    package var connections: [Connection] = []

    package static var blank: Self { Self() }

    package mutating func code(_ wire: inout Wire) { wire.list(&connections, .u16) }
}
