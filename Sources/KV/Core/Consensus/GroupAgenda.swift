import Base
import Raft

/// The Raft groups that need attention: those with pending output, and those that wait for a commit
/// without having sent the entry to their spare followers (see `RaftNode+Spares`).
///
/// Owned by a `ConsensusMachine`. Each list holds a group at most once.
struct GroupAgenda {
    /// Tells in which of the agenda's lists a group is.
    struct Marks {
        /// The group has pending work.
        fileprivate var isDirty = false
        /// The agenda waits for a commit of the group.
        fileprivate(set) var isWatched = false

        init() {}
    }

    /// How long a commit may take before the spare followers are asked too. This bounds the delay
    /// that a slow or dead follower causes.
    static var spareDelay: Duration { .milliseconds(4) }

    private struct Watch {
        let group: RangeGroup
        var index: UInt64
        var deadline: Instant
    }

    /// In the order in which they were marked. The groups before `position` have been taken.
    private var dirty: [RangeGroup] = []
    private var position = 0
    private var watches: [Watch] = []

    /// When `reviewWatches` must next be called.
    var nextDeadline: Instant { watches.reduce(.distantFuture) { min($0, $1.deadline) } }

    mutating func markDirty(_ group: RangeGroup) {
        if group.agenda.isDirty { return }
        group.agenda.isDirty = true
        dirty.append(group)
    }

    mutating func nextDirty() -> RangeGroup? {
        guard position < dirty.count else {
            if position > 0 { dirty.removeAll(keepingCapacity: true) }
            position = 0
            return nil
        }
        let group = dirty[position]
        position += 1
        group.agenda.isDirty = false
        return group
    }

    mutating func watch(_ group: RangeGroup, now: Instant) {
        guard !group.agenda.isWatched, group.node.isWithholdingUncommitted else { return }
        group.agenda.isWatched = true
        watches.append(
            Watch(group: group, index: group.node.lastEntry.index, deadline: now + Self.spareDelay))
    }

    /// Ends the watches of committed entries, and sends overdue entries to the spare followers.
    /// A commit marks its group as dirty, so later entries get a new watch in the same turn.
    mutating func reviewWatches(now: Instant) {
        guard !watches.isEmpty else { return }
        for watch in watches {
            let group = watch.group
            let isPending =
                !group.isClosed && group.node.role == .leader
                && group.node.committedIndex < watch.index
            if isPending, now < watch.deadline { continue }
            group.agenda.isWatched = false
            guard isPending else { continue }
            group.stopSkippingSpares()
            markDirty(group)
        }
        watches.removeAll { !$0.group.agenda.isWatched }
    }
}
