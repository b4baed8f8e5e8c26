import Base

/// The header of a query to a replica (`query`).
///
/// ```
///   version u8 = 1 | store u8 | range number u64 | boundary version u64
///   liveness epoch of the sender u64 | request u64 | query bytes to the end
/// ```
package struct Query: Hashable, Sendable {
    package static let formatVersion: UInt8 = 1

    package var range: RangeID
    package var boundaryVersion: UInt64
    package var epoch: LivenessEpoch
    /// The sender's request ID, which the response echoes.
    package var request: UInt64

    package init(
        range: RangeID, boundaryVersion: UInt64, epoch: LivenessEpoch, request: UInt64
    ) {
        self.range = range
        self.boundaryVersion = boundaryVersion
        self.epoch = epoch
        self.request = request
    }

    package func encode(into writer: inout ByteWriter) {
        writer.append(Self.formatVersion)
        writer.append(rangeID: range)
        writer.append(bigEndian: boundaryVersion)
        writer.append(bigEndian: epoch.rawValue)
        writer.append(bigEndian: request)
    }

    package init(_ bytes: RawSpan, reader: inout ByteReader) throws(ByteShortage) {
        guard try reader.readUInt8(bytes) == Self.formatVersion else { throw ByteShortage() }
        range = try reader.readRangeID(bytes)
        boundaryVersion = try reader.readUInt64(bytes)
        epoch = LivenessEpoch(try reader.readUInt64(bytes))
        request = try reader.readUInt64(bytes)
    }
}

/// The outcome of a query.
package enum QueryStatus: UInt8, Sendable, CaseIterable {
    /// The result bytes follow.
    case answered = 0
    /// The range's boundaries have changed. Newer descriptors follow.
    case staleBoundary = 1
    /// This replica is not the leader, or is not hosted here. The leader's address follows if
    /// known.
    case notLeader = 2
    /// The replica cannot serve the query now, for example because too many are pending.
    case busy = 3
}

/// The header of the response to a query (`queryResponse`).
///
/// ```
///   version u8 = 1 | status u8 | store u8 | range number u64 | query's boundary version u64
///   liveness epoch of the sender u64 | request u64
///   success: bytes to the end      otherwise: as in the response to a proposal
/// ```
package struct QueryResponse: Equatable, Sendable {
    package static let formatVersion: UInt8 = 1

    package var status: QueryStatus
    package var query: Query

    package init(_ status: QueryStatus, to query: Query) {
        self.status = status
        self.query = query
    }

    package func encode(into writer: inout ByteWriter) {
        writer.append(Self.formatVersion)
        writer.append(status.rawValue)
        writer.append(rangeID: query.range)
        writer.append(bigEndian: query.boundaryVersion)
        writer.append(bigEndian: query.epoch.rawValue)
        writer.append(bigEndian: query.request)
    }

    package init(_ bytes: RawSpan, reader: inout ByteReader) throws(ByteShortage) {
        guard try reader.readUInt8(bytes) == Self.formatVersion,
            let status = QueryStatus(rawValue: try reader.readUInt8(bytes))
        else { throw ByteShortage() }
        self.status = status
        let range = try reader.readRangeID(bytes)
        let version = try reader.readUInt64(bytes)
        let epoch = LivenessEpoch(try reader.readUInt64(bytes))
        query = Query(
            range: range, boundaryVersion: version, epoch: epoch,
            request: try reader.readUInt64(bytes))
    }
}
