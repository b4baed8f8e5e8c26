import Base

/// A machine whose query responses may be cached by workers of other nodes.
package protocol CachedMachine: AnyObject {
    /// Returns the encoded changes since the previous call. Returns nil if they are unknown: on the
    /// first call, and if they exceed `RangeLimits.cacheChangesBytesMax`.
    func takeChanges() -> [UInt8]?
}

/// The leader's response to a `cacheLeaseRequest` (`cacheLeaseGrant`).
///
/// ```
///  version u8 = 1 | range id | boundary version u64 | term u64 | log index u64
///  holder's epoch u64 | end of the lease by the holder's boot clock, in nanoseconds u64
///  empty entries u64 (from `ClusterVersion.definitions` on, and only if it is not 0)
/// ```
package struct CacheLeaseGrant: Equatable, Sendable {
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

    package func encode(into writer: inout ByteWriter) {
        writer.append(Self.formatVersion)
        writer.append(rangeID: range)
        for number in [boundaryVersion, term, index, epoch.rawValue, until.nanoseconds] {
            writer.append(bigEndian: number)
        }
        if emptyEntries > 0 { writer.append(bigEndian: emptyEntries) }
    }

    package init(_ bytes: RawSpan) throws(ByteShortage) {
        var reader = ByteReader(bytes)
        guard try reader.readUInt8(bytes) == Self.formatVersion else { throw ByteShortage() }
        range = try reader.readRangeID(bytes)
        boundaryVersion = try reader.readUInt64(bytes)
        term = try reader.readUInt64(bytes)
        index = try reader.readUInt64(bytes)
        epoch = LivenessEpoch(try reader.readUInt64(bytes))
        until = Instant(nanoseconds: try reader.readUInt64(bytes))
        if !reader.isAtEnd { emptyEntries = try reader.readUInt64(bytes) }
    }
}

/// Tells the holder of a cache lease what a log entry has changed (`cacheInvalidation`).
///
/// ```
///  version u8 = 1 | range id | term u64 | previous index u64 | log index u64
///  has changes u8 | changes to the end, in the machine's format
/// ```
package struct CacheInvalidation: Equatable, Sendable {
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

    package func encode(into writer: inout ByteWriter) {
        writer.append(Self.formatVersion)
        writer.append(rangeID: range)
        writer.append(bigEndian: term)
        writer.append(bigEndian: previousIndex)
        writer.append(bigEndian: index)
        writer.append(changes == nil ? 0 : 1)
        if let changes { writer.append(changes) }
    }

    package init(_ bytes: RawSpan) throws(ByteShortage) {
        var reader = ByteReader(bytes)
        guard try reader.readUInt8(bytes) == Self.formatVersion else { throw ByteShortage() }
        range = try reader.readRangeID(bytes)
        term = try reader.readUInt64(bytes)
        previousIndex = try reader.readUInt64(bytes)
        index = try reader.readUInt64(bytes)
        guard try reader.readUInt8(bytes) != 0 else { return }
        changes = bytes.extracting(reader.offset..<reader.end).array
    }
}
