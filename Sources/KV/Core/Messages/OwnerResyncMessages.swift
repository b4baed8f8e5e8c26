import Base

/// A new leader's request to announce the connections that own a client ID in the range
/// (`ownerResyncRequest`). It is sent to a node's first worker, which relays it to the others.
///
/// ```
///  version u8 = 1 | store u8 | range number u64 | term u64 | leader (node u64, worker u16)
///  is relayed u8 | has end u8 | start: length u32, key | end: length u32, key
/// ```
package struct OwnerResyncRequest: Equatable, Sendable {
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

    package func encode(into writer: inout ByteWriter) {
        writer.append(Self.formatVersion)
        writer.append(rangeID: range)
        writer.append(bigEndian: term)
        writer.append(address: leader)
        writer.append(isRelayed ? 1 : 0)
        writer.append(bounds.end == nil ? 0 : 1)
        writer.append(lengthPrefixed32: bounds.start.span.bytes)
        if let end = bounds.end { writer.append(lengthPrefixed32: end.span.bytes) }
    }

    package init(_ bytes: RawSpan) throws(ByteShortage) {
        var reader = ByteReader(bytes)
        guard try reader.readUInt8(bytes) == Self.formatVersion else { throw ByteShortage() }
        range = try reader.readRangeID(bytes)
        term = try reader.readUInt64(bytes)
        leader = try reader.readWorkerAddress(bytes)
        isRelayed = try reader.readUInt8(bytes) != 0
        let hasEnd = try reader.readUInt8(bytes) != 0
        bounds = KeyBounds(start: bytes.array(try reader.takeLengthPrefixed32(bytes)), end: nil)
        if hasEnd { bounds.end = bytes.array(try reader.takeLengthPrefixed32(bytes)) }
    }
}

/// Tells a new leader that a worker has announced all of its connections (`ownerResyncDone`).
///
/// ```
///  version u8 = 1 | store u8 | range number u64 | term u64 | workers of the node u16
/// ```
package struct OwnerResyncDone: Equatable, Sendable {
    package static let formatVersion: UInt8 = 1

    package var range: RangeID
    package var term: UInt64
    package var workers: UInt16

    package init(range: RangeID, term: UInt64, workers: UInt16) {
        self.range = range
        self.term = term
        self.workers = workers
    }

    package func encode(into writer: inout ByteWriter) {
        writer.append(Self.formatVersion)
        writer.append(rangeID: range)
        writer.append(bigEndian: term)
        writer.append(bigEndian: workers)
    }

    package init(_ bytes: RawSpan) throws(ByteShortage) {
        var reader = ByteReader(bytes)
        guard try reader.readUInt8(bytes) == Self.formatVersion else { throw ByteShortage() }
        range = try reader.readRangeID(bytes)
        term = try reader.readUInt64(bytes)
        workers = try reader.readUInt16(bytes)
    }
}
