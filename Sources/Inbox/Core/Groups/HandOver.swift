import Base

/// The queue of an ended session that was a member of ordered groups. Its messages for those groups
/// go back to them, and the others are dropped. From `ClusterVersion.fingerprints` on.
///
/// The entries are no longer in memory. Their rows are `DiscardedRows`, whose deletion waits.
///
/// A group ends with its last member, and so do these messages. From `ClusterVersion.backlogs` on,
/// the first step finds out which groups have ended. The client's next connection waits for that
/// step, because it could otherwise join first, and get the messages that it has just discarded.
struct HandOver: Equatable, WireRecord {
    /// A route of an ended session; see `InboxMachine+KeptRoutes`.
    struct Route: Equatable {
        var group: [UInt8] = []
        var incarnation: UInt64 = 0
    }

    /// The entries that have been neither returned nor counted as dropped.
    var sequences: Range<UInt64>
    /// The client may have received the entries up to this one.
    var sentThrough: UInt64
    /// The IDs of the groups' inboxes.
    var groups: [[UInt8]]
    /// What the entries hold. Empty before `ClusterVersion.backlogs`.
    var backlog = HandOverBacklog()
    /// The incarnation of the session, until its first step is done. Otherwise 0.
    var leavingIncarnation: UInt64 = 0
    /// The entries up to `sentThrough` that an earlier session of this client has not received.
    private var unsent: [Range<UInt64>] = []
    /// At most one for each group. A hand-over with routes outlasts its last entry.
    var routes: [Route] = []

    /// The sessions that may end during one hand-over, each with unsent entries. The shortest run
    /// of any further one counts as sent.
    private static var unsentMax: Int { 256 }

    init(sequences: Range<UInt64>, sentThrough: UInt64, groups: [[UInt8]]) {
        self.sequences = sequences
        self.sentThrough = sentThrough
        self.groups = groups
    }

    /// Keeps what an unfinished hand-over knows about its entries, which precede this session's.
    mutating func follow(_ earlier: HandOver) {
        let (first, end) = (earlier.sequences.lowerBound, earlier.sequences.upperBound)
        backlog = earlier.backlog
        routes = earlier.routes
        sentThrough = max(sentThrough, earlier.sentThrough)
        unsent = earlier.unsent.filter { $0.upperBound > first }
        if earlier.sentThrough < end - 1 { unsent.append(earlier.sentThrough + 1..<end) }
        guard unsent.count > Self.unsentMax else { return }
        let shortest = unsent.min { $0.count < $1.count }
        unsent.removeAll { $0 == shortest }
    }

    private func isUnsent(_ sequence: UInt64) -> Bool {
        sequence > sentThrough || unsent.contains { $0.contains(sequence) }
    }

    /// The position in `groups` of the group that gets the entry, or nil if the entry is dropped.
    func group(of entry: StoredEntry, at sequence: UInt64) -> Int? {
        let qos = entry.flags & 3
        // Only QoS 1 may go to another member if this one may have received it [MQTT-4.8.2-5].
        guard qos == 1 || qos == 2 && isUnsent(sequence), entry.body == nil,
            entry.idBytes.count >= 4
        else { return nil }
        let mark = entry.idBytes.suffix(4).reduce(UInt32(0)) { $0 << 8 | UInt32($1) }
        return groups.firstIndex { OrderedGroupMark.of($0) == mark }
    }

    static var blank: Self { Self(sequences: 0..<0, sentThrough: 0, groups: []) }

    mutating func code(_ wire: inout Wire) {
        var (first, end) = (sequences.lowerBound, sequences.upperBound)
        wire.field(&first)
        wire.field(&end)
        sequences = first..<max(first, end)
        wire.field(&sentThrough)
        wire.list(&groups, .u16, blank: []) { $0.bytes16(&$1) }
        let hasMore = !unsent.isEmpty || !routes.isEmpty
        guard wire.continues(if: !backlog.isEmpty || leavingIncarnation != 0 || hasMore) else {
            return
        }
        wire.field(&backlog)
        wire.field(&leavingIncarnation)
        guard wire.continues(if: hasMore) else { return }
        wire.list(&unsent, .u16, blank: 0..<0) { wire, run in
            var (first, end) = (run.lowerBound, run.upperBound)
            wire.field(&first)
            wire.field(&end)
            run = first..<max(first, end)
        }
        guard wire.continues(if: !routes.isEmpty) else { return }
        wire.list(&routes, .u16, blank: Route()) { wire, route in
            wire.bytes16(&route.group)
            wire.field(&route.incarnation)
        }
    }
}
