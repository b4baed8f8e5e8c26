import Base

/// The sources whose messages may still be sent again: outboxes with entries, the messages that
/// group members have taken, and those of the open steps of hand-overs.
///
/// It is a set of 14-bit hashes, which bounds it. A collision only keeps a mark for longer.
package struct PendingSources: Equatable, Sendable, WireRecord {
    private var hashes: Set<UInt16> = []

    package init() {}

    /// The identity under which a group's message moves into the queue of its member.
    package static func identity(ofEntry sequence: UInt64, inGroup clientID: [UInt8]) -> UInt64 {
        BucketHash.hash(clientID) &+ sequence &* 0x9E37_79B9_7F4A_7C15
    }

    /// Adds the origin of an outbox, or the identity of a group's message.
    package mutating func insert(_ value: UInt64) { hashes.insert(Self.hash(value)) }

    package mutating func formUnion(_ other: PendingSources) { hashes.formUnion(other.hashes) }

    package func mayContain(identity: UInt64, origin: UInt64) -> Bool {
        hashes.contains(Self.hash(origin)) || hashes.contains(Self.hash(identity))
    }

    private static func hash(_ value: UInt64) -> UInt16 {
        UInt16((value &* 0xD6E8_FEB8_6659_FD93) >> 50)
    }

    /// Decodes the response to `InboxQuery.pendingSources`. `endBucket` is the first bucket of the
    /// next range, or 0 after the last.
    package static func decode(response: [UInt8]) -> (sources: Self, endBucket: UInt16)? {
        InboxResult.decode(response) { (PendingSources(&$0), $0.u16()) }
    }

    package static var blank: Self { Self() }

    package mutating func code(_ wire: inout Wire) {
        var sorted = hashes.sorted()
        wire.list(&sorted, .u16)
        if wire.isReading { hashes = Set(sorted) }
    }
}
