import Base
import RangeAPI

/// Encodes a batch of route changes for one range as the body of a dist command.
///
/// ```
///   command:  version u8 (1), count u32, items (see RouteItem)
///   result:   version u8 (1), count u32, then a RouteCode for each item
/// ```
/// All routes of a command must be in the same range. The caller groups them by
/// `DistKeys.routingKey`.
package struct RouteCommandEncoder: ~Copyable {
    package static let formatVersion: UInt8 = 1
    package private(set) var writer: ByteWriter
    /// Items so far; at most `DistLimits.itemsPerCommand`.
    package private(set) var count = 0

    package init() {
        writer = ByteWriter(capacity: 128)
        writer.append(Self.formatVersion)
        writer.append(bigEndian: UInt32(0))
    }

    /// Adds a route, or replaces its token, incarnation and options. The addition is refused if it
    /// would give a group more than `membersMax` members.
    package mutating func add(_ route: Route, membersMax: UInt32 = .max) {
        route.withItem(.add, membersMax: membersMax) { append($0) }
    }

    /// Removes a route if its token (transient receiver) or incarnation (persistent receiver) still
    /// matches.
    package mutating func remove(_ route: Route) {
        route.withItem(.remove) { append($0) }
    }

    /// Invalidates every route of this node with this or an earlier epoch. The fence must be sent
    /// to every range.
    package mutating func fence(_ node: NodeID, through epoch: LivenessEpoch) {
        append(.fence(node, through: epoch))
    }

    package mutating func removeAll() {
        writer.truncate(to: 1)
        writer.append(bigEndian: UInt32(0))
        count = 0
    }

    private mutating func append(_ item: RouteItem) {
        item.encode(into: &writer)
        count += 1
        writer.patch(bigEndian: UInt32(count), at: 1)
    }
}

/// Decodes the result of a dist command, which has one code per item.
package enum RouteResultDecoder {
    /// Returns nil if the result is malformed. Items that the state machine could not parse have
    /// the code `.malformed`.
    package static func codes(_ result: RawSpan) -> [RouteCode]? {
        codeBytes(result)?.map { RouteCode(rawValue: $0) ?? .malformed }
    }

    /// The code of one item, or nil if the result is malformed or has fewer items.
    package static func code(at item: Int, in result: RawSpan) -> RouteCode? {
        guard let bytes = codeBytes(result), item < bytes.count else { return nil }
        return RouteCode(rawValue: bytes[item]) ?? .malformed
    }

    private static func codeBytes(_ result: RawSpan) -> UnsafeRawBufferPointer? {
        var reader = ByteReader(result)
        guard (try? reader.readUInt8(result)) == RouteCommandEncoder.formatVersion,
            let count = try? reader.readUInt32(result), reader.remaining == Int(count)
        else { return nil }
        return UnsafeRawBufferPointer(rebasing: result.borrowedBytes[reader.offset...])
    }
}

/// The range and boundary version that a message between a state machine and a worker refers to.
///
/// Layout: store u8, number u64, boundary version u64.
package struct DistRangeStamp: Hashable, Sendable {
    package var range: RangeID
    package var boundaryVersion: UInt64

    package init(range: RangeID, boundaryVersion: UInt64) {
        self.range = range
        self.boundaryVersion = boundaryVersion
    }

    package func encode(into writer: inout ByteWriter) {
        writer.append(rangeID: range)
        writer.append(bigEndian: boundaryVersion)
    }

    init(_ bytes: RawSpan, reader: inout ByteReader) throws(ByteShortage) {
        range = try reader.readRangeID(bytes)
        boundaryVersion = try reader.readUInt64(bytes)
    }
}

/// Encodes queries to a dist range.
///
/// ```
///   query:    version u8 (1), op u8 (1 match), count u32, then for each topic:
///             areas u8 (plus 4: single page), tenant s16, topic s16,
///             cursor s16 (empty: from the beginning)
///   response: version u8 (1), op u8, stamp (range id 9, boundary version u64),
///             patch number u64, count u32, then for each topic:
///             flags u8 (1 more, 2 restart), bytes u32, receivers, cursor s16
///   receiver: tag u8 and
///               1 transient:  node u64, worker u16, token u64
///               2 persistent: client id s16, incarnation u64, options u8, subscription id u32
///               3 filter:     id u64              (for the persistent receivers that follow)
///               4 group:      kind u8, name s16, filter s16    (for the members that follow)
///               5, 6 member:  like 1, 2
/// ```
package enum DistQuery {
    package static let formatVersion: UInt8 = 1
    static let match: UInt8 = 1

    /// A flag in a topic's areas byte that requests all receivers in a single page. Used when paged
    /// responses have been invalidated too often.
    static let whole: UInt8 = 4

    /// The flags of a topic's response. `more` means that further receivers follow from the cursor.
    /// `beginAgain` means that the earlier pages are invalid and the query must restart without a
    /// cursor.
    static let more: UInt8 = 1
    static let beginAgain: UInt8 = 2

    static let transientTag: UInt8 = 1
    static let storedTag: UInt8 = 2
    static let filterTag: UInt8 = 3
    static let groupTag: UInt8 = 4
    static let memberTransientTag: UInt8 = 5
    static let memberStoredTag: UInt8 = 6

    /// Starts a topic query. Returns the offset of the count, which `endMatch` fills in.
    package static func beginMatch(_ writer: inout ByteWriter) -> Int {
        writer.append(formatVersion)
        writer.append(match)
        writer.append(bigEndian: UInt32(0))
        return writer.count - 4
    }

    package static func appendTopic(
        tenant: [UInt8], topic: UnsafeRawBufferPointer, areas: MatchAreas = .both,
        isWhole: Bool = false, cursor: [UInt8] = [], into writer: inout ByteWriter
    ) {
        writer.append(areas.rawValue | (isWhole ? whole : 0))
        writer.append(lengthPrefixed16: tenant)
        writer.append(string16: topic)
        writer.append(lengthPrefixed16: cursor)
    }

    package static func endMatch(_ writer: inout ByteWriter, at mark: Int, count: Int) {
        writer.patch(bigEndian: UInt32(count), at: mark)
    }
}

/// The filters that a query covers. One range may hold both areas.
package enum MatchAreas: UInt8, Sendable {
    /// The filter equal to the topic. The query goes to the range that holds `DistKeys.exactKey`.
    case exact = 1
    /// Filters with wildcards. The query goes to every range in `DistKeys.wildcardBounds`.
    case wildcard = 2
    case both = 3
}

/// One range's response to a topic query, read in place.
package struct MatchResponse {
    package var stamp: DistRangeStamp
    /// The response includes the range's patches up to this number.
    package var patchNumber: UInt64
    /// The number of topics that follow, in query order.
    package var count: Int
    /// The position of the first topic's response.
    package var reader: ByteReader

    /// Returns nil if the bytes are malformed.
    package init?(_ bytes: RawSpan) {
        var reader = ByteReader(bytes)
        do throws(ByteShortage) {
            guard try reader.readUInt8(bytes) == DistQuery.formatVersion,
                try reader.readUInt8(bytes) == DistQuery.match
            else { return nil }
            stamp = try DistRangeStamp(bytes, reader: &reader)
            patchNumber = try reader.readUInt64(bytes)
            count = Int(try reader.readUInt32(bytes))
            self.reader = reader
        } catch {
            return nil
        }
    }

    /// Reads the next topic's part of the response. Returns nil if the bytes are truncated.
    package mutating func nextTopic(_ bytes: RawSpan) -> TopicResponse? {
        do throws(ByteShortage) {
            let flags = try reader.readUInt8(bytes)
            let receivers = try reader.takeLengthPrefixed32(bytes)
            let cursor = try reader.takeLengthPrefixed16(bytes)
            return TopicResponse(flags: flags, receivers: receivers, cursor: cursor)
        } catch {
            return nil
        }
    }
}

/// One topic's part of a `MatchResponse`, as byte ranges in the response.
package struct TopicResponse: Equatable {
    package var flags: UInt8
    package var receivers: ByteRange
    package var cursor: ByteRange

    package var hasMore: Bool { flags & DistQuery.more != 0 }
    package var mustRestart: Bool { flags & DistQuery.beginAgain != 0 }
}
