import Base

/// The leader's response to a `cacheLeaseRequest` (`cacheLeaseGrant`).
///
/// ```
///  version u8 = 1 | range id | boundary version u64 | term u64 | log index u64
///  holder's epoch u64 | end of the lease by the holder's boot clock, in nanoseconds u64
///  empty entries u64 (only if it is not 0)
/// ```
package struct CacheLeaseGrant: Equatable, Sendable, WireRecord {
    package static let formatVersion: UInt8 = 1

    package var range: RangeID
    package var boundaryVersion: UInt64
    package var term: UInt64
    /// The leader sends an invalidation for every entry after this index.
    package var index: UInt64
    /// The epoch of the request. `until` has no meaning in another epoch.
    package var epoch: LivenessEpoch
    /// Zero if the lease is denied until the holder has acknowledged `index`.
    package var until: Instant
    /// This many entries up to `index` have changed nothing.
    package var emptyEntries: UInt64 = 0

    package init(to request: LeaseRequest, term: UInt64, index: UInt64, until: Instant) {
        range = request.range
        boundaryVersion = request.boundaryVersion
        epoch = request.epoch
        self.term = term
        self.index = index
        self.until = until
    }

    package static var blank: Self {
        Self(to: .blank, term: 0, index: 0, until: Instant(nanoseconds: 0))
    }

    package mutating func code(_ wire: inout Wire) {
        wire.version(Self.formatVersion)
        wire.field(&range)
        wire.field(&boundaryVersion)
        wire.field(&term)
        wire.field(&index)
        wire.field(&epoch)
        wire.field(&until)
        if wire.continues(if: emptyEntries > 0) { wire.field(&emptyEntries) }
    }
}

/// Tells the holder of a cache lease what a log entry has changed (`cacheInvalidation`).
///
/// ```
///  version u8 = 1 | range id | term u64 | previous index u64 | log index u64
///  has changes u8 | changes to the end, in the machine's format
/// ```
package struct CacheInvalidation: Equatable, Sendable, WireRecord {
    package static let formatVersion: UInt8 = 1

    package var range: RangeID
    package var term: UInt64
    /// The message covers the entries after `previousIndex`, up to `index`.
    package var previousIndex: UInt64
    package var index: UInt64
    /// Nil if anything may have changed.
    package var changes: [UInt8]?

    package init(
        range: RangeID, term: UInt64, previousIndex: UInt64, index: UInt64, changes: [UInt8]?
    ) {
        self.range = range
        self.term = term
        self.previousIndex = previousIndex
        self.index = index
        self.changes = changes
    }

    package static var blank: Self {
        Self(range: .blank, term: 0, previousIndex: 0, index: 0, changes: nil)
    }

    package mutating func code(_ wire: inout Wire) {
        wire.version(Self.formatVersion)
        wire.field(&range)
        wire.field(&term)
        wire.field(&previousIndex)
        wire.field(&index)
        var (hasChanges, bytes) = (changes != nil, changes ?? [])
        wire.lenientFlag(&hasChanges)
        wire.rest(&bytes)
        changes = hasChanges ? bytes : nil
    }
}
