import Base

/// One page of the readers of a tenant's streams: those that a range stores, or those that are
/// connected to a worker. It exists from `ClusterVersion.definitions`.
///
/// ```
///   status | workers u16 | cursor s16 | count u16 | readers
///   reader:  client ID s16 | is connected u8 | is stored u8 | queued u32 | replay
/// ```
package struct StreamReaderPage: Sendable {
    /// One position.
    package struct Reader: Sendable {
        package let clientID: [UInt8]
        package let isConnected: Bool
        package let isStored: Bool
        /// The messages in the session's queue, if they can only be from this replay. For a clean
        /// session, the replay's unacknowledged messages.
        package let queued: UInt32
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
    }

    package var readers: [Reader] = []
    /// Continues the list. Empty after the last page.
    package var cursor: [UInt8] = []
    /// From a worker, the number of workers of its node.
    package var workers: UInt16 = 0

    package init() {}

    package var encoded: [UInt8] {
        var writer = ByteWriter()
        writer.append(status: .ok)
        writer.append(bigEndian: workers)
        writer.append(lengthPrefixed16: cursor)
        writer.append(list16: readers) {
            $0.append(lengthPrefixed16: $1.clientID)
            $0.append(UInt8($1.isConnected ? 1 : 0))
            $0.append(UInt8($1.isStored ? 1 : 0))
            $0.append(bigEndian: $1.queued)
            $1.replay.encode(into: &$0)
        }
        return writer.array
    }

    package static func decode(_ bytes: [UInt8]) -> StreamReaderPage? {
        InboxResult.decode(bytes) { fields in
            var page = StreamReaderPage()
            page.workers = fields.u16()
            page.cursor = fields.bytes16()
            page.readers = fields.list16 {
                Reader(
                    clientID: $0.bytes16(), isConnected: $0.flag(), isStored: $0.flag(),
                    queued: $0.u32(), replay: StoredReplay(&$0))
            }
            return page
        }
    }
}
