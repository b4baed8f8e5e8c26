import Base
import Raft

/// One range's replica as consensus sees it: its node of the group, the end of its log, its home.
///
/// Owned by a `ConsensusMachine`, from the moment the home has opened the replica.
final class RangeGroup {
    let range: RangeID
    /// The worker that applies.
    let home: WorkerAddress
    /// Entries that are on this node's disk and may still be asked for.
    let log: MemoryLog
    var node: RaftNode
    var members: GroupMembers
    /// In the machine's list of groups with something to do.
    var isDirty = false
    /// Term of the last entry that the home was given.
    var appliedTerm: UInt64
    /// What the home was told last.
    var told: Leadership?
    /// Term and vote that the last batch has, and the commit index that was known then.
    var stored: HardState
    /// What the next batch with something of this group has.
    var wanted: HardState
    /// The last batch with something of this group.
    var lastToken: UInt64 = 0
    /// Everything up to here lies in the state store.
    var covered: CoveredEntries
    /// The machine has let go of it: what still refers to it has no effect.
    var isClosed = false
    var history: TermHistory
    /// Tick in which a leader was last heard.
    var heardAt = 0
    /// What this replica was last found to have forgotten.
    var loss: LostEntries?
    /// Who is to replicate the range; nil if that is so. The leader's.
    var reconfiguration: ReconfigureRequest?
    /// Where those are that wrote to this replica, and became members after what it has applied: a
    /// new leader hears nothing of a replica that cannot answer it. At most `metMax`.
    private var met: [ReplicaID: NodeID] = [:]
    private static let metMax = 16
    /// Members that their nodes no longer have. The leader's.
    var lost: Set<ReplicaID> = []
    /// The entry by which this replica recovered its range in this life; 0 for none. Whoever says
    /// that it is no member, and does not know that entry, is wrong.
    var forcedIndex: UInt64 = 0

    init(
        home: WorkerAddress, log: MemoryLog, node: consuming RaftNode, members: GroupMembers,
        covered: CoveredEntries, history: TermHistory
    ) {
        self.history = history
        range = covered.range
        self.home = home
        self.log = log
        self.node = node
        self.members = members
        self.covered = covered
        appliedTerm = covered.term
        stored = log.hardState
        wanted = stored
    }

    func node(of replica: ReplicaID) -> NodeID? { members.node(of: replica) ?? met[replica] }

    func meet(_ replica: ReplicaID, on node: NodeID) {
        if members.node(of: replica) != nil { return }
        if met[replica] == nil, met.count >= Self.metMax { met = [:] }
        met[replica] = node
    }

    /// Whether nobody else will ever ask for an old entry. A replica that has seen its own removal
    /// may know of one member, too: that is not this one.
    var isAlone: Bool { members.isAlone && members.node(of: node.id) != nil }

    /// Frees the memory of entries that nobody needs: those that `needed` does not reach, as far as
    /// they are applied. What others still lack stays while there is room for it.
    func trim(through needed: UInt64, byteCountMax: Int) {
        let applied = min(node.appliedIndex, log.lastIndex)
        var end = min(needed, applied)
        if log.byteCount > byteCountMax {
            end = max(end, min(log.index(keeping: byteCountMax / 2), applied))
        }
        // In large steps: what is left moves each time.
        guard end > log.base.index, isAlone || end - log.base.index >= log.lastIndex - end else {
            return
        }
        do throws(LogReadError) {
            try log.compact(upTo: end)
        } catch {
            invariantFailed("\(range) cannot be trimmed to \(end): \(error)")
        }
    }

    /// Memory of the entries that the state store does not have, roughly: the disk must keep them.
    var tailBytes: Int {
        let count = log.lastIndex - log.base.index
        guard count > 0, log.lastIndex > covered.index else { return 0 }
        let tail = min(log.lastIndex - covered.index, count)
        return log.byteCount * Int(tail) / Int(count)
    }

    /// The last entry on this node's disk that is committed by what others know of terms.
    func agreement(with history: TermHistory, upTo end: UInt64) -> UInt64 {
        var index = min(end, log.lastIndex)
        while index > node.appliedIndex {
            if let term = history.term(at: index), (try? log.term(at: index)) == term { break }
            index -= 1
        }
        return index
    }

    /// Whether an entry is on this node's disk, or lies before what is.
    func contains(_ entry: CoveredEntries) -> Bool {
        if entry.index < log.base.index { return true }
        do throws(LogReadError) {
            return try log.term(at: entry.index) == entry.term
        } catch {
            return false
        }
    }
}
