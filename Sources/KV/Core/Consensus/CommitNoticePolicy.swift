import Base

/// Decides which of a range's entries the followers may learn to be committed with a delay.
///
/// A commit notice of its own costs a message to each follower, its response, and a turn of the
/// follower's worker. The followers of an inbox range serve no client, so a busy range lets them
/// apply several entries at once; see `RaftNode.proposeDeferringNotice`. Followers of the other
/// stores answer queries, and a split must reach the followers before the new range can elect a
/// leader, so those entries are always announced at once.
///
/// Owned by a `RangeGroup`.
package struct CommitNoticePolicy {
    /// A range is busy after this many proposals without a whole tick between two of them.
    package static var busyProposals: Int { 16 }
    /// A larger entry is announced at once, so that a follower never has much to apply in one turn.
    package static var entryBytesMax: Int { 8 << 10 }

    /// The length of the current series of proposals, up to `busyProposals`.
    private var proposals = 0
    private var lastTick = 0
    /// The proposals that still go to all followers because a commit was slow.
    private var broadcastsLeft = 0

    package init() {}

    /// Counts a proposal, and returns whether its commit notice may wait.
    package mutating func defersNotice(of entry: RawSpan, in store: StoreKind, tick: Int) -> Bool {
        guard store == .inbox else { return false }
        if tick - lastTick > 1 { proposals = 0 }
        lastTick = tick
        guard proposals == Self.busyProposals else {
            proposals += 1
            return false
        }
        return entry.byteCount <= Self.entryBytesMax && Self.startsWithCommands(entry)
    }

    /// Counts a proposal whose notice is deferred, and returns whether it may skip the spare
    /// followers. That is not tried often where disks or links are always slow.
    mutating func skipsSpares() -> Bool {
        guard broadcastsLeft > 0 else { return true }
        broadcastsLeft -= 1
        return false
    }

    mutating func noteSlowCommit() { broadcastsLeft = Self.busyProposals }

    /// A split is the only item of its entry, so the first item is enough to rule it out.
    static func startsWithCommands(_ entry: RawSpan) -> Bool { firstKind(entry) == .commands }

    static func firstKind(_ entry: RawSpan) -> EntryKind? {
        var reader = ByteReader(entry)
        do throws(ByteShortage) {
            _ = try LogEntry.readHead(entry, &reader)
            return try HostItem(entry, reader: &reader).kind
        } catch {
            return nil
        }
    }
}
