import Base

/// A query for the tenants whose queue in a sink for all tenants has messages. Its response is a
/// `TenantBacklogPage`. Sent to the range of `firstBucket`.
///
/// ```
///   queue ID s16 | partition u8 | partitions u8 | first bucket u16 | has waker u8 | [ waker ]
/// ```
package struct TenantBacklogQuery: Equatable, Sendable, WireRecord {
    /// Gets one push when the range next stores a message in a queue that the query selects. The
    /// push may be lost, so the reader must also repeat its query.
    package struct Waker: Equatable, Sendable {
        package fileprivate(set) var address: WorkerAddress
        /// A connection token.
        package fileprivate(set) var token: UInt64

        package init(address: WorkerAddress, token: UInt64) {
            self.address = address
            self.token = token
        }
    }

    /// The client ID that the queue has in every tenant.
    package private(set) var queueID: [UInt8]
    /// Selects the tenants of one partition.
    private(set) var partition: Int
    private var partitions: Int
    package var firstBucket: UInt16
    package var waker: Waker?

    package init(
        queueID: [UInt8], partition: Int = 0, of partitions: Int = 1, firstBucket: UInt16 = 0,
        waker: Waker? = nil
    ) {
        self.queueID = queueID
        self.partition = partition
        self.partitions = partitions
        self.firstBucket = firstBucket
        self.waker = waker
    }

    package var routingKey: [UInt8] { InboxKeys.bucketStart(firstBucket) }

    func selects(_ clientID: UnsafeRawBufferPointer, in tenant: UnsafeRawBufferPointer) -> Bool {
        queueID.withUnsafeBytes { equal($0, clientID) }
            && SinkQueueID.partition(of: tenant, among: partitions) == partition
    }

    package static var blank: Self { Self(queueID: []) }

    package mutating func code(_ wire: inout Wire) {
        wire.bytes16(&queueID)
        wire.number(&partition, .u8)
        wire.number(&partitions, .u8)
        wire.field(&firstBucket)
        wire.optional(&waker, blank: Waker(address: .blank, token: 0)) { wire, waker in
            wire.field(&waker.address)
            wire.field(&waker.token)
        }
    }
}

/// One tenant's queue that has messages.
package struct TenantBacklog: Equatable, Sendable, WireRecord {
    package var tenant: [UInt8] = []
    /// The successor of a purged tenant has a greater one.
    package var incarnation: UInt64 = 0
    package var oldestSequence: UInt64 = 0
    package var newestSequence: UInt64 = 0
    package var messages: UInt32 = 0
    package var bytes: UInt64 = 0

    package static var blank: Self { Self() }

    package mutating func code(_ wire: inout Wire) {
        wire.bytes16(&tenant)
        wire.field(&incarnation)
        wire.field(&oldestSequence)
        wire.field(&newestSequence)
        wire.field(&messages)
        wire.field(&bytes)
    }
}

/// The response to a `TenantBacklogQuery`. It has whole buckets, in ascending order.
package struct TenantBacklogPage: Equatable, Sendable, InboxResponse {
    package var entries: [TenantBacklog] = []
    /// The bucket at which to continue, which may be in the next range. Nil after the last bucket.
    package var nextBucket: UInt16?

    package static var blank: Self { Self() }

    package mutating func code(_ wire: inout Wire) {
        wire.list(&entries, .u16)
        wire.nextBucket(&nextBucket)
    }
}
