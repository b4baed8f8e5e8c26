import Base

/// A new leader's request to announce the connections that own a client ID in the range
/// (`ownerResyncRequest`). It is sent to a node's first worker, which relays it to the others.
///
/// ```
///  version u8 = 1 | store u8 | range number u64 | term u64 | leader (node u64, worker u16)
///  is relayed u8 | has end u8 | start: length u32, key | end: length u32, key
/// ```
package struct OwnerResyncRequest: Equatable, Sendable, WireRecord {
    package static let formatVersion: UInt8 = 1

    package var range: RangeID
    package var bounds: KeyBounds
    package var term: UInt64
    package var leader: WorkerAddress
    package var isRelayed: Bool

    package init(
        range: RangeID, bounds: KeyBounds, term: UInt64, leader: WorkerAddress, isRelayed: Bool
    ) {
        self.range = range
        self.bounds = bounds
        self.term = term
        self.leader = leader
        self.isRelayed = isRelayed
    }

    package static var blank: Self {
        Self(range: .blank, bounds: .all, term: 0, leader: .blank, isRelayed: false)
    }

    package mutating func code(_ wire: inout Wire) {
        wire.version(Self.formatVersion)
        wire.field(&range)
        wire.field(&term)
        wire.field(&leader)
        wire.lenientFlag(&isRelayed)
        var hasEnd = bounds.end != nil
        wire.lenientFlag(&hasEnd)
        wire.keys(&bounds, hasEnd: hasEnd)
    }
}

/// Tells a new leader that a worker has announced all of its connections (`ownerResyncDone`).
///
/// ```
///  version u8 = 1 | store u8 | range number u64 | term u64 | workers of the node u16
/// ```
package struct OwnerResyncDone: Equatable, Sendable, WireRecord {
    package static let formatVersion: UInt8 = 1

    package var range: RangeID
    package var term: UInt64
    package var workers: UInt16

    package init(range: RangeID, term: UInt64, workers: UInt16) {
        self.range = range
        self.term = term
        self.workers = workers
    }

    package static var blank: Self { Self(range: .blank, term: 0, workers: 0) }

    package mutating func code(_ wire: inout Wire) {
        wire.version(Self.formatVersion)
        wire.field(&range)
        wire.field(&term)
        wire.field(&workers)
    }
}
