import Base
import Raft

/// The Raft state of one local replica: its Raft node, the tail of its log and its home worker.
///
/// Owned by a `ConsensusMachine`, from the moment the home has opened the replica.
final class RangeGroup {
    let range: RangeID
    /// The worker that applies the committed entries.
    var home: WorkerAddress
    /// Set while the replica is moving to `home` from another worker.
    var move: GroupMove?
    /// The entries that are on this node's disk and that may still be requested.
    let log: MemoryLog
    var node: RaftNode
    var members: GroupMembers
    var agenda = GroupAgenda.Marks()
    /// The term of the last entry sent to the home worker.
    var appliedTerm: UInt64
    /// The leadership state that was last sent to the home worker.
    var reportedLeadership: Leadership?
    /// The term and vote in the last batch written, and the commit index known at that time.
    var stored: HardState
    /// The hard state to write with the next batch that contains a record of this group.
    var wanted: HardState
    /// The token of the last batch that contains a record of this group.
    var lastToken: UInt64 = 0
    /// The state store contains all entries up to this position.
    var covered: CoveredEntries
    /// Set when the machine has closed the group. Pending work that still refers to it has no
    /// effect.
    var isClosed = false
    var history: TermHistory
    /// The tick of the last message from a leader.
    var heardAt = 0
    /// The commit index in the leader's last append. After a restart it is `max` until the first
    /// append, which the start of the node's epoch causes in every range.
    var leaderCommit: UInt64 = 0
    /// The most recently detected loss of log entries on this replica.
    var loss: LostEntries?
    /// The replica set that the leader is moving towards, or nil if the members already match it.
    /// Set on the leader only.
    var reconfiguration: ReconfigureRequest?
    /// The nodes of replicas that sent a message to this one but joined after its last applied
    /// entry. Without their addresses this replica could not respond to a new leader among them. At
    /// most `metMax`.
    private var met: [ReplicaID: NodeID] = [:]
    private static let metMax = 16
    /// Members whose nodes no longer have the replica. Set on the leader only.
    var lost: Set<ReplicaID> = []
    /// The index of the entry with which this replica recovered its range in the current epoch, or
    /// 0. A removal notice from a node that does not know that entry is ignored.
    var forcedIndex: UInt64 = 0
    var commitTimer = CommitTimer()
    private var commitNotices = CommitNoticePolicy()
    var unwritten = UnwrittenEntries()
    var bodies = EntryBodies()
    var held = HeldAppends()
    /// The log on disk has dropped the entries up to this one.
    var compactedIndex: UInt64

    init(
        home: WorkerAddress, log: MemoryLog, node: consuming RaftNode, members: GroupMembers,
        covered: CoveredEntries, history: TermHistory
    ) {
        self.history = history
        range = covered.range
        self.home = home
        self.log = log
        compactedIndex = log.base.index
        commitTimer.reset(last: node.lastEntry.index)
        self.node = node
        self.members = members
        self.covered = covered
        appliedTerm = covered.term
        stored = log.hardState
        wanted = stored
    }

    func propose(_ entry: [UInt8], tick: Int) -> ProposalResult {
        guard commitNotices.defersNotice(of: entry.span.bytes, in: range.store, tick: tick) else {
            return node.propose(entry)
        }
        // A change of members waits for followers to catch up.
        let skipsSpares = commitNotices.skipsSpares() && reconfiguration == nil
        return node.proposeDeferringNotice(entry, skipsSpares: skipsSpares)
    }

    /// Applies committed commands without waiting for this node's disk. Splits and changes of
    /// members wait, because a restart must find them in the log.
    func applyUnwritten() {
        node.applyUnstable { entry in
            entry.kind == .command
                && (entry.payload.isEmpty
                    || entry.payload.withRawSpan { CommitNoticePolicy.firstKind($0) } != .split)
        }
    }

    func stopSkippingSpares() {
        commitNotices.noteSlowCommit()
        node.sendToSpares()
    }

    func node(of replica: ReplicaID) -> NodeID? { members.node(of: replica) ?? met[replica] }

    func meet(_ replica: ReplicaID, on node: NodeID) {
        if members.node(of: replica) != nil { return }
        if met[replica] == nil, met.count >= Self.metMax { met = [:] }
        met[replica] = node
    }

    /// Whether this replica is the only member, so that no other will request an old entry. A
    /// replica that has applied its own removal may also see a single member, but that member is
    /// another replica.
    var isAlone: Bool { members.isAlone && members.node(of: node.id) != nil }

    /// Frees the memory of applied entries up to `needed`. Entries that other replicas still lack
    /// are kept while they fit in `byteCountMax`.
    func trim(through needed: UInt64, byteCountMax: Int) {
        let applied = min(node.appliedIndex, log.lastIndex, node.stableIndex)
        var end = min(needed, applied)
        if log.byteCount > byteCountMax {
            end = max(end, min(log.index(keeping: byteCountMax / 2), applied))
        }
        // Trim in large steps, because each trim moves the remaining entries.
        guard end > log.base.index, isAlone || end - log.base.index >= log.lastIndex - end else {
            return
        }
        do throws(LogReadError) {
            try log.compact(upTo: end)
        } catch {
            invariantFailed("\(range) cannot be trimmed to \(end): \(error)")
        }
    }

    /// The approximate size of the entries that the state store does not cover. The log on disk
    /// must keep them.
    var tailBytes: Int {
        let count = log.lastIndex - log.base.index
        guard count > 0, log.lastIndex > covered.index else { return 0 }
        let tail = min(log.lastIndex - covered.index, count)
        return log.byteCount * Int(tail) / Int(count) + bodies.byteCount(after: covered.index)
    }

    /// The index of the last entry on this node's disk that another replica's term history shows to
    /// be committed.
    func agreement(with history: TermHistory, upTo end: UInt64) -> UInt64 {
        var index = min(end, log.lastIndex)
        while index > node.appliedIndex {
            if let term = history.term(at: index), (try? log.term(at: index)) == term { break }
            index -= 1
        }
        return index
    }

    /// Whether an entry is in this node's log or precedes its start.
    func contains(_ entry: CoveredEntries) -> Bool {
        if entry.index < log.base.index { return true }
        if entry.index > node.stableIndex, entry.index <= node.appliedIndex { return true }
        do throws(LogReadError) {
            return try log.term(at: entry.index) == entry.term
        } catch {
            return false
        }
    }
}
