import Base

/// The state of a sink that moves from its subscriptions to a stream, or back. It is a part of the
/// sink's record, from `ClusterVersion.retention`.
///
/// ```
///   stopping ──note the starts──> switching ──note the ends──> finishing ──> no handover
/// ```
/// Between the starts and the ends, a message may reach both the stream and a queue. The old
/// source skips a message only if it has found its copy in the new one. No partition begins with
/// the new source before all have finished the old one, because the two divide topics differently.
/// For the same reason, a return to the stream waits for the end: see `interimFilters`. A return to
/// the subscriptions does not, because the stream may not keep the messages: see `undoneStarts`.
///
/// ```
///   phase u8 | flags u8 (1 leaves, 2 has interim filters, 4 undoes) | stream s16 | number u64 |
///   filters | four lists | [ interim filters ] | [ two lists of the undone handover ]
///   filters: count u32, filter s16 ...        list: count u8, u64 ...
/// ```
package struct SinkHandover: Equatable, Sendable {
    /// What the partitions do.
    package enum Phase: UInt8, Sendable {
        /// They stop sending and reading the stream.
        case stopping
        /// They add or remove their subscriptions.
        case switching
        /// They send the rest of the old source.
        case finishing
    }

    package var phase = Phase.stopping
    /// Whether the stream is the old source.
    package let leavesStream: Bool
    package let streamName: String
    package let streamNumber: UInt64
    /// The filters with which the sink read the stream that it leaves. Empty for all topics.
    package private(set) var filters: [[UInt8]] = []
    /// The next offset of each partition of the stream. Empty until it is noted.
    package var streamStarts: [UInt64] = []
    package var streamEnds: [UInt64] = []
    /// The newest sequence number of each queue. Empty until it is noted.
    package var queueStarts: [UInt64] = []
    package var queueEnds: [UInt64] = []
    /// Set while the definition asks for the opposite change. Until that begins, the sink keeps its
    /// new source, with these filters. For a stream, an empty list means all topics.
    package var interimFilters: [[UInt8]]?
    /// The starts and ends in the stream of an unfinished move to it, which this handover undoes.
    /// The queues then begin with messages of the earlier subscriptions, which are sent first.
    package var undoneStarts: [UInt64] = []
    package var undoneEnds: [UInt64] = []

    /// Whether the opposite change begins as soon as this one has noted its ends.
    package var isBeingUndone: Bool { !leavesStream && interimFilters != nil }
    /// Whether the sink gets all new messages that its definition asks for.
    package var hasSwitched: Bool { phase == .finishing && !isBeingUndone }

    package init(_ stream: StoredStream, leavingWith filters: [[UInt8]]?) {
        leavesStream = filters != nil
        streamName = stream.name
        streamNumber = stream.number
        self.filters = filters ?? []
    }

    /// Nil if the stream was deleted.
    package func stream(of tenant: TenantName, in all: StoredConfiguration) -> StoredStream? {
        guard let record = all.stream(streamName, in: tenant)?.record, !record.isDeleted,
            record.number == streamNumber, has(record.partitions, streamStarts, streamEnds)
        else { return nil }
        return record
    }

    /// Whether the lists that the phase needs have this length.
    func has(_ count: Int, _ starts: [UInt64], _ ends: [UInt64]) -> Bool {
        starts.count == (phase == .stopping ? 0 : count)
            && ends.count == (phase == .finishing ? count : 0)
    }

    var encoded: [UInt8] {
        var writer = ByteWriter(capacity: 128)
        let flags: UInt8 = (leavesStream ? 1 : 0) | (interimFilters == nil ? 0 : 2)
        writer.append([phase.rawValue, flags | (undoneStarts.isEmpty ? 0 : 4)])
        writer.append(lengthPrefixed16: Array(streamName.utf8))
        writer.append(bigEndian: streamNumber)
        Self.append(filters, to: &writer)
        Self.append(lists: [streamStarts, streamEnds, queueStarts, queueEnds], to: &writer)
        if let interimFilters { Self.append(interimFilters, to: &writer) }
        if !undoneStarts.isEmpty { Self.append(lists: [undoneStarts, undoneEnds], to: &writer) }
        return writer.array
    }

    private static func append(lists: [[UInt64]], to writer: inout ByteWriter) {
        for list in lists {
            writer.append(UInt8(list.count))
            for number in list { writer.append(bigEndian: number) }
        }
    }

    private static func append(_ filters: [[UInt8]], to writer: inout ByteWriter) {
        writer.append(bigEndian: UInt32(filters.count))
        for filter in filters { writer.append(lengthPrefixed16: filter) }
    }

    /// Ignores the bytes after its own.
    init(_ bytes: RawSpan) throws(ByteShortage) {
        var reader = ByteReader(bytes)
        guard let phase = Phase(rawValue: try reader.readUInt8(bytes)) else { throw ByteShortage() }
        self.phase = phase
        let flags = try reader.readUInt8(bytes)
        leavesStream = flags & 1 != 0
        streamName = bytes.string(try reader.takeLengthPrefixed16(bytes))
        streamNumber = try reader.readUInt64(bytes)
        filters = try Self.filters(bytes, &reader)
        streamStarts = try Self.list(bytes, &reader)
        streamEnds = try Self.list(bytes, &reader)
        queueStarts = try Self.list(bytes, &reader)
        queueEnds = try Self.list(bytes, &reader)
        if flags & 2 != 0 { interimFilters = try Self.filters(bytes, &reader) }
        guard flags & 4 != 0 else { return }
        undoneStarts = try Self.list(bytes, &reader)
        undoneEnds = try Self.list(bytes, &reader)
    }

    private static func filters(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage)
        -> [[UInt8]]
    {
        var filters: [[UInt8]] = []
        for _ in 0..<(try reader.readUInt32(bytes)) {
            filters.append(bytes.array(try reader.takeLengthPrefixed16(bytes)))
        }
        return filters
    }

    private static func list(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage)
        -> [UInt64]
    {
        var list: [UInt64] = []
        for _ in 0..<(try reader.readUInt8(bytes)) { list.append(try reader.readUInt64(bytes)) }
        return list
    }
}
