import Base
import RangeAPI

/// The limits of the retain store's tables, commands and queries.
package enum RetainLimits {
    /// A held-up status yields to a message that was published this much later, and that was stored
    /// within the window. Both keep a clock that is set back from blocking a topic.
    package static let statusMarginSeconds: UInt64 = 1
    package static let statusWindowSeconds: UInt64 = 10
    /// For this long after a will was retained, its delivery is assumed to be possibly unfinished.
    package static let willDeliverySeconds: UInt64 = 300
    /// For this long after a commit, the topic's next writer waits for its fan-out.
    package static let fanOutSeconds: UInt64 = 60
    /// The number of cleared topics whose writer a range remembers. It keeps at most twice this
    /// many, which fit into its summary together with the marks of outboxes.
    package static let clearedTopicsMax = 960
    /// The maximum number of items in one command. Their results must fit in a range's result.
    package static let itemsPerCommand = 4_096
    /// The maximum memory for one range's topics, in bytes. This is half of what handles can
    /// address.
    package static let rangeBytesMax = 1 << 32
    /// The maximum number of messages in one page, regardless of what the query requests.
    package static let pageMessages = 1_024
    /// The maximum bytes of records in one page, regardless of what the query requests. A single
    /// record always fits.
    package static let pageBytes = 1 << 20
    /// The maximum number of topics examined for one page. If a page ends at this limit, the next
    /// query continues from there.
    package static let pageVisits = 4_096
    /// The topics that a page may visit even if the budget of the host's turn is spent.
    package static let pageVisitsMin = 32
    /// The maximum bytes of records that one range caches in memory.
    static let cacheBytesMax = 32 << 20
    /// The size of the largest record that is cached, in bytes.
    static let cachedRecordMax = 64 << 10
    /// This much of a record contains its header.
    static let recordHeadBytes = 64
    /// The maximum number of pages whose records are read concurrently. Further queries get a
    /// `busy` response.
    package static let openReadsMax = 1_024
    /// The maximum number of expired messages removed in one step.
    package static let expirySlice = 512
    /// The maximum number of a tenant's topics that one command removes. The proposer repeats the
    /// command until none is left.
    package static let expireTenantSlice = 1_024
    /// The number of topics sampled to find a range's split point.
    package static let middleSamples = 1_024
    /// The number of outboxes for which a range remembers the last retained message. A range keeps
    /// at most twice this many.
    static let marksMax = 1_024
    /// The minimum time for which a range remembers an outbox's last retained message.
    static let marksSeconds: UInt64 = 60
}

/// The outcome of one item of a retain command, encoded as one byte in the command's result.
package enum RetainCode: UInt8, Sendable, CaseIterable {
    case stored = 0
    case replaced = 1
    case cleared = 2
    /// Nothing was retained for the topic.
    case absent = 3
    /// Some of the tenant's topics were removed. The result's version field holds the number of
    /// remaining topics.
    case tenantExpired = 4
    /// This message, a later one of the same outbox or a newer status was already applied, so
    /// nothing changed. The result's version is below that of any newer message.
    case overtaken = 5
    /// The message is younger than the command's minimum age, newer than its `WillCondition`, or
    /// not from the publisher of a copy, so it stays.
    case kept = 6

    /// The tenant has reached the command's limit on retained topics in this range.
    case topicsFull = 16
    /// The tenant's records in this range would exceed the command's byte limit.
    case bytesFull = 17
    /// The item could not be parsed.
    case malformed = 18
    /// The range has reached its capacity (see `RetainLimits`).
    case rangeFull = 19

    package var isDone: Bool { rawValue < 16 }
}

/// The code and version of one item. A version identifies a topic's retained message. Versions
/// increase with every change of any topic in the range, so a copy whose version is at or below the
/// replayed one is the same message or an older one.
package struct RetainResult: Equatable, Sendable {
    package var code: RetainCode
    package var version: UInt64
    /// Set if the message has replaced another client's will, which may still be on its way to the
    /// subscribers: the inbox bucket of that client.
    package var willBucket: UInt16?
    /// The writer of the topic's previous message, if its fan-out may be unfinished. Only an item
    /// that names its own writer gets it.
    package var previousWriter = RetainWriter.unknown

    /// A flag in the code, from `ClusterVersion.isolation` on: `willBucket` follows the version.
    fileprivate static let hasWillBucket: UInt8 = 0x80
    /// A flag in the code: `previousWriter` comes last.
    fileprivate static let hasWriter: UInt8 = 0x40

    package init(code: RetainCode, version: UInt64, willBucket: UInt16? = nil) {
        self.code = code
        self.version = version
        self.willBucket = willBucket
    }

    func encode(into writer: inout ByteWriter) {
        let flags = previousWriter == .unknown ? 0 : Self.hasWriter
        writer.append(code.rawValue | flags | (willBucket == nil ? 0 : Self.hasWillBucket))
        writer.append(bigEndian: version)
        if let willBucket { writer.append(bigEndian: willBucket) }
        if previousWriter != .unknown { previousWriter.encode(into: &writer) }
    }
}

/// What an item of a command does.
enum RetainAction: UInt8 {
    case set = 1
    case clear = 2
    case expireTenant = 3
    case clearIfOld = 4
    /// From `ClusterVersion.purges` on.
    case purge = 5

    /// A flag in the action byte: the message comes from an outbox, and its `OutboxSource` follows.
    static let hasSource: UInt8 = 0x80
    /// From `ClusterVersion.isolation` on: a `WillCondition` follows.
    static let hasCondition: UInt8 = 0x40
    /// From `ClusterVersion.purges` on: a `RetainWriter` precedes the tenant.
    static let hasWriter: UInt8 = 0x20
    /// From `ClusterVersion.marksCopiedRetained` on: another publisher's message stays.
    static let isCopy: UInt8 = 0x10
}

/// Encodes a batch of retained messages for one range.
///
/// ```
///   command:  version u8 (1), count u32, items
///   set:      1 u8, tenant s16, topic s16, seconds u32 until expiry (FFFFFFFF: never),
///             topics max u32, bytes max u64, record s32
///   clear:    2 u8, tenant s16, topic s16
///   expire:   3 u8, tenant s16
///   clear if old: 4 u8, tenant s16, topic s16, minimum age in seconds u32
///   purge:    5 u8, tenant s16, newest version to remove u64
///             0x81 and 0x82 are like 1 and 2, with an `OutboxSource` after that byte
///             0xC1 and 0xC2 have a `WillCondition` after the source, 0x41 and 0x42 in its place
///             with the flag 0x20, a `RetainWriter` u32 precedes the tenant
///             with the flag 0x10, a set replaces only a message of its own publisher
///   result:   version u8 (1), count u32, then for each item: RetainCode u8, version u64,
///             a bucket u16 if the code has the flag 0x80, and a writer u32 if it has 0x40
/// ```
/// All topics of a command must be in the same range, as determined by `RetainKeys.routingKey`.
package struct RetainCommandEncoder: ~Copyable {
    package static let formatVersion: UInt8 = 1
    /// The expiry value for a message that never expires.
    package static let never: UInt32 = .max
    package private(set) var writer: ByteWriter
    /// Items so far; at most `RetainLimits.itemsPerCommand`.
    package private(set) var count = 0

    private let author: RetainWriter

    /// `author` is the worker that will fan the messages out.
    package init(author: RetainWriter = .unknown) {
        self.author = author
        writer = ByteWriter(capacity: 256)
        writer.append(Self.formatVersion)
        writer.append(bigEndian: UInt32(0))
    }

    /// Retains a record. The limits are the tenant's share of one range. With `omitsRecord`, the
    /// caller must let the record follow.
    package mutating func set(
        tenant: [UInt8], topic: [UInt8], record: RawSpan, expirySeconds: UInt32 = never,
        topicsMax: UInt32 = .max, bytesMax: UInt64 = .max, source: OutboxSource? = nil,
        will: WillCondition? = nil, isCopy: Bool = false, omitsRecord: Bool = false
    ) {
        begin(.set, tenant, source, will: will, isCopy: isCopy)
        writer.append(lengthPrefixed16: topic)
        writer.append(bigEndian: expirySeconds)
        writer.append(bigEndian: topicsMax)
        writer.append(bigEndian: bytesMax)
        writer.append(bigEndian: UInt32(record.byteCount))
        if !omitsRecord { writer.append(record) }
    }

    /// Deletes the retained message of a topic, for a PUBLISH with the retain flag and an empty
    /// payload.
    package mutating func clear(
        tenant: [UInt8], topic: [UInt8], source: OutboxSource? = nil,
        will: WillCondition? = nil
    ) {
        begin(.clear, tenant, source, will: will)
        writer.append(lengthPrefixed16: topic)
    }

    /// Deletes the retained message of a topic if it was stored at least `ageSeconds` ago.
    package mutating func clear(tenant: [UInt8], topic: [UInt8], ageSeconds: UInt32) {
        begin(.clearIfOld, tenant)
        writer.append(lengthPrefixed16: topic)
        writer.append(bigEndian: ageSeconds)
    }

    /// Removes one batch of a tenant's retained messages in the range. Repeat this in every range
    /// until the result's version, which holds the number of remaining topics, is 0.
    package mutating func expireTenant(_ tenant: [UInt8]) {
        begin(.expireTenant, tenant)
    }

    /// Like `expireTenant`, but spares the broker's statistics and the messages that are newer than
    /// `version`. A command that arrives late therefore spares the next tenant of that name.
    package mutating func purge(_ tenant: [UInt8], through version: UInt64) {
        begin(.purge, tenant)
        writer.append(bigEndian: version)
    }

    package mutating func removeAll() {
        writer.truncate(to: 1)
        writer.append(bigEndian: UInt32(0))
        count = 0
    }

    private mutating func begin(
        _ action: RetainAction, _ tenant: [UInt8], _ source: OutboxSource? = nil,
        will: WillCondition? = nil, isCopy: Bool = false
    ) {
        count += 1
        writer.patch(bigEndian: UInt32(count), at: 1)
        var flags = source == nil ? 0 : RetainAction.hasSource
        if isCopy { flags |= RetainAction.isCopy }
        if author != .unknown { flags |= RetainAction.hasWriter }
        writer.append(action.rawValue | flags | (will == nil ? 0 : RetainAction.hasCondition))
        source?.encode(into: &writer)
        will?.encode(into: &writer)
        if author != .unknown { author.encode(into: &writer) }
        writer.append(lengthPrefixed16: tenant)
    }
}

/// Decodes the result of a retain command.
package enum RetainResultDecoder {
    /// Returns one result per item, or nil if the bytes are malformed.
    package static func results(_ result: RawSpan) -> [RetainResult]? {
        var reader = ByteReader(result)
        do throws(ByteShortage) {
            guard try reader.readUInt8(result) == RetainCommandEncoder.formatVersion else {
                return nil
            }
            let count = Int(try reader.readUInt32(result))
            var results: [RetainResult] = []
            for _ in 0..<count {
                let first = try reader.readUInt8(result)
                let flags = RetainResult.hasWillBucket | RetainResult.hasWriter
                var one = RetainResult(
                    code: RetainCode(rawValue: first & ~flags) ?? .malformed,
                    version: try reader.readUInt64(result))
                if first & RetainResult.hasWillBucket != 0 {
                    one.willBucket = try reader.readUInt16(result)
                }
                if first & RetainResult.hasWriter != 0 {
                    one.previousWriter = try RetainWriter(result, &reader)
                }
                results.append(one)
            }
            return reader.isAtEnd ? results : nil
        } catch {
            return nil
        }
    }
}

/// The keys of the retain store.
///
/// ```
///  key:    bucket u16 of (tenant, topic), tenant string, topic string
///  value:  version u8 (1), topic version u64, expiry u64 (milliseconds since 1970; all ones:
///          never), record with its `RetainWriter`
/// ```
package enum RetainKeys {
    static let valueVersion: UInt8 = 1
    package static let valueHead = 17

    /// Returns the full key of a topic. It also routes a command, or a query without wildcards, to
    /// its range.
    package static func routingKey(tenant: [UInt8], topic: [UInt8]) -> [UInt8] {
        tenant.withUnsafeBytes { tenant in
            topic.withUnsafeBytes { key(tenant: tenant, topic: $0) }
        }
    }

    /// Writes `routingKey`.
    package static func append(tenant: [UInt8], topic: [UInt8], into writer: inout ByteWriter) {
        tenant.withUnsafeBytes { tenant in
            topic.withUnsafeBytes { append(tenant: tenant, topic: $0, into: &writer) }
        }
    }

    static func key(
        tenant: UnsafeRawBufferPointer, topic: UnsafeRawBufferPointer
    ) -> [UInt8] {
        var writer = ByteWriter(capacity: 16 + tenant.count + topic.count)
        append(tenant: tenant, topic: topic, into: &writer)
        return writer.array
    }

    static func append(
        tenant: UnsafeRawBufferPointer, topic: UnsafeRawBufferPointer,
        into writer: inout ByteWriter
    ) {
        writer.append(bigEndian: KeySchema.bucket(tenant: tenant, id: topic))
        writer.append(keyString: tenant)
        writer.append(keyString: topic)
    }

    package static func decode(_ key: RawSpan) -> (tenant: [UInt8], topic: [UInt8])? {
        var reader = ByteReader(key)
        do throws(ByteShortage) {
            _ = try reader.readUInt16(key)
            let tenant = try reader.readKeyString(key)
            let topic = try reader.readKeyString(key)
            return reader.isAtEnd ? (tenant, topic) : nil
        } catch {
            return nil
        }
    }
}

/// Encodes queries to a retain range.
///
/// ```
///   match:     version u8 (1), 1 u8, tenant s16, filter s16, cursor s16 (empty: start),
///              messages max u32, bytes max u32
///   list:      like match, with 2 u8
///   response:  version u8 (1), op u8, flags u8 (1 more, 2 busy: retry), count u32, then
///              match: topic version u64, expiry u64, record s32
///              list:  topic version u64, expiry u64, record bytes u32, topic s16
///              then cursor s16, and the range's state when the page was selected:
///              last version u64, end key s32 (empty: none)
/// ```
/// A filter with wildcards is sent to every retain range (see `RetainPosition`). A filter without
/// wildcards is sent only to the range that holds `RetainKeys.routingKey`.
package enum RetainQuery {
    package static let formatVersion: UInt8 = 1
    static let match: UInt8 = 1
    static let list: UInt8 = 2
    static let more: UInt8 = 1
    static let busy: UInt8 = 2

    /// Writes a query for the records of the matching topics, starting at `cursor`.
    package static func writeMatch(
        tenant: [UInt8], filter: [UInt8], cursor: [UInt8] = [],
        messagesMax: UInt32 = UInt32(RetainLimits.pageMessages),
        bytesMax: UInt32 = UInt32(RetainLimits.pageBytes), into writer: inout ByteWriter
    ) {
        write(match, tenant, filter, cursor, messagesMax, bytesMax, into: &writer)
    }

    /// Follows `writeMatch`. A large record is then attached to the response, whose only item has
    /// just the record's header. A release without attachments ignores it.
    package static func allowAttachment(_ writer: inout ByteWriter) { writer.append(UInt8(1)) }

    /// Writes a query for topics and sizes only.
    package static func writeList(
        tenant: [UInt8], filter: [UInt8], cursor: [UInt8] = [],
        messagesMax: UInt32 = UInt32(RetainLimits.pageMessages), into writer: inout ByteWriter
    ) {
        write(list, tenant, filter, cursor, messagesMax, .max, into: &writer)
    }

    private static func write(
        _ op: UInt8, _ tenant: [UInt8], _ filter: [UInt8], _ cursor: [UInt8],
        _ messagesMax: UInt32, _ bytesMax: UInt32, into writer: inout ByteWriter
    ) {
        writer.append(formatVersion)
        writer.append(op)
        writer.append(lengthPrefixed16: tenant)
        writer.append(lengthPrefixed16: filter)
        writer.append(lengthPrefixed16: cursor)
        writer.append(bigEndian: messagesMax)
        writer.append(bigEndian: bytesMax)
    }
}

/// One page of retained messages or of their topics. Items refer to the response's bytes without
/// copying them.
package struct RetainResponse {
    /// One retained message of the page. `record` is empty for a list query, and `topic` is empty
    /// for a match query.
    package struct Item: Equatable, Sendable {
        package var version: UInt64
        /// When the message expires, or `WallTime.distantFuture` if it never does.
        package var expiry: WallTime
        package var record: ByteRange
        package var recordBytes: UInt32
        package var topic: ByteRange
    }

    package private(set) var items: [Item] = []
    /// The range's last version when the page was selected. A subscriber whose route existed before
    /// the query receives newer messages through live delivery.
    package private(set) var lastVersion: UInt64 = 0
    /// The start key of the next range when the page was selected, or nil for the last range.
    package private(set) var rangeEnd: [UInt8]?
    /// The cursor for the next query, or empty if there are no more results.
    package private(set) var cursor: [UInt8] = []
    package private(set) var hasMore = false
    /// The range has too many page reads in flight. Retry the same query.
    package private(set) var isBusy = false

    /// Returns nil if the bytes are malformed.
    package init?(_ response: RawSpan) {
        var reader = ByteReader(response)
        do throws(ByteShortage) {
            guard try reader.readUInt8(response) == RetainQuery.formatVersion else { return nil }
            let op = try reader.readUInt8(response)
            let flags = try reader.readUInt8(response)
            hasMore = flags & RetainQuery.more != 0
            isBusy = flags & RetainQuery.busy != 0
            guard op == RetainQuery.match || op == RetainQuery.list else { return nil }
            for _ in 0..<(try reader.readUInt32(response)) {
                items.append(
                    try Self.item(response, &reader, isList: op == RetainQuery.list))
            }
            cursor = response.array(try reader.takeLengthPrefixed16(response))
            lastVersion = try reader.readUInt64(response)
            let end = try reader.takeLengthPrefixed32(response)
            if end.count > 0 { rangeEnd = response.array(end) }
        } catch {
            return nil
        }
    }

    private static func item(
        _ response: RawSpan, _ reader: inout ByteReader, isList: Bool
    ) throws(ByteShortage) -> Item {
        var item = Item(
            version: try reader.readUInt64(response),
            expiry: WallTime(milliseconds: try reader.readUInt64(response)), record: .empty,
            recordBytes: 0, topic: .empty)
        if isList {
            item.recordBytes = try reader.readUInt32(response)
            item.topic = try reader.takeLengthPrefixed16(response)
        } else {
            item.record = try reader.takeLengthPrefixed32(response)
            item.recordBytes = item.record.count
        }
        return item
    }
}
