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
package struct SinkHandover: Equatable, Sendable, WireRecord {
    /// What the partitions do.
    package enum Phase: UInt8, Sendable, WireValue {
        /// They stop sending and reading the stream.
        case stopping
        /// They add or remove their subscriptions.
        case switching
        /// They send the rest of the old source.
        case finishing
    }

    package var phase = Phase.stopping
    /// Whether the stream is the old source.
    package private(set) var leavesStream: Bool
    package private(set) var streamName: String
    package private(set) var streamNumber: UInt64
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

    private init() { (leavesStream, streamName, streamNumber) = (false, "", 0) }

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

    package static var blank: Self { Self() }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&phase)
        let flags = wire.flags()
        wire.flag(&leavesStream, flags[1])
        wire.lenientText(&streamName)
        wire.field(&streamNumber)
        wire.list(&filters, .u32, blank: []) { $0.bytes16(&$1) }
        wire.list(&streamStarts, .u8)
        wire.list(&streamEnds, .u8)
        wire.list(&queueStarts, .u8)
        wire.list(&queueEnds, .u8)
        if wire.has(flags[2], if: interimFilters != nil) {
            var interim = interimFilters ?? []
            wire.list(&interim, .u32, blank: []) { $0.bytes16(&$1) }
            interimFilters = interim
        }
        guard wire.has(flags[4], if: !undoneStarts.isEmpty) else { return }
        wire.list(&undoneStarts, .u8)
        wire.list(&undoneEnds, .u8)
    }
}
