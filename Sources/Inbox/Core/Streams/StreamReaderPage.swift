import Base

/// One page of the readers of a tenant's streams: those that a range stores, or those that are
/// connected to a worker.
///
/// ```
///   status | workers u16 | cursor s16 | count u16 | readers
///   reader:  client ID s16 | is connected u8 | is stored u8 | queued u32 | replay
/// ```
package struct StreamReaderPage: Sendable, InboxResponse {
    /// One position.
    package struct Reader: Sendable, WireRecord {
        package private(set) var clientID: [UInt8]
        package private(set) var isConnected: Bool
        package private(set) var isStored: Bool
        /// The messages in the session's queue, if they can only be from this replay. For a clean
        /// session, the replay's unacknowledged messages.
        package private(set) var queued: UInt32
        package var replay: StoredReplay

        package init(
            clientID: [UInt8], isConnected: Bool, isStored: Bool, queued: UInt32,
            replay: StoredReplay
        ) {
            self.clientID = clientID
            self.isConnected = isConnected
            self.isStored = isStored
            self.queued = queued
            self.replay = replay
        }

        /// About what it adds to a page.
        package var byteCount: Int {
            clientID.count + replay.subscription.filter.count + 8 * replay.cursor.offsets.count
        }

        package static var blank: Self {
            Self(clientID: [], isConnected: false, isStored: false, queued: 0, replay: .blank)
        }

        package mutating func code(_ wire: inout Wire) {
            wire.bytes16(&clientID)
            wire.lenientFlag(&isConnected)
            wire.lenientFlag(&isStored)
            wire.field(&queued)
            wire.field(&replay)
        }
    }

    package var readers: [Reader] = []
    /// Continues the list. Empty after the last page.
    package var cursor: [UInt8] = []
    /// From a worker, the number of workers of its node.
    package var workers: UInt16 = 0

    package init() {}

    package static var blank: Self { Self() }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&workers)
        wire.bytes16(&cursor)
        wire.list(&readers, .u16)
    }
}
