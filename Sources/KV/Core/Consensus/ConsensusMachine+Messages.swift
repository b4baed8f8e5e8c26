import Base
import Raft

/// Raft messages between the replicas of a group on different nodes.
///
/// ```
///   store u8 | range number u64 | message to the end (Sources/FORMATS.md, Raft messages)
/// ```
/// Every node's cluster loop has the address `WorkerIndex.consensus`.
extension ConsensusMachine {
    func send(_ message: RaftMessage, of group: RangeGroup) {
        // While a replica is being replaced, the members also list its predecessor on this node.
        guard let node = group.node(of: message.to), node != address.node else { return }
        send(message, of: group.range, to: node)
    }

    func send(_ message: RaftMessage, of range: RangeID, to node: NodeID) {
        sendBuffer.send(.raft, to: WorkerAddress(node: node, worker: .consensus)) { writer in
            writer.append(rangeID: range)
            message.encode(into: &writer)
        }
    }

    /// Handles a Raft message from another node. An invalid message is counted and has no other
    /// effect.
    func receiveMessage(
        _ body: RawSpan, _ reader: inout ByteReader, from sender: WorkerAddress
    ) throws(ByteShortage) {
        let range = try reader.readRangeID(body)
        do throws(RaftDecodeError) {
            let message = try RaftMessage(decoding: body.extracting(reader.offset..<reader.end))
            // Snapshots are transferred in parts, never as a Raft message.
            if message.kind == .snapshot { return countDamagedFrame() }
            if pausedReplicas.isDiskFull,
                !pausedReplicas.admit(message, of: range, tick: peers.ticks, options)
            {
                return
            }
            guard let group = groups[range] else {
                return receiveAsUninitialized(message, of: range, from: sender)
            }
            guard isOpen(to: message.to, of: range, for: sender) else { return }
            group.meet(message.from, on: sender.node)
            // Count only a leader's messages. Replicas removed together would keep each other
            // active forever.
            if message.kind == .append || message.kind == .heartbeat {
                group.heardAt = peers.ticks
                if message.kind == .append, message.term >= group.node.term {
                    group.leaderCommit = message.commit
                }
            }
            if message.kind == .vote || message.kind == .preVote {
                announceOwnRemoval(of: group, to: sender)
                announceOwnDemotion(in: group, to: sender)
            }
            if shouldIgnore(message, group) { return }
            if detectFork(in: message, group, from: sender.node) { return }
            wake(group)
            let hasStub = message.entries.contains { $0.mayBeStub }
            if message.kind == .append, hasStub || !group.held.isEmpty {
                hold(message, group, from: sender)
            } else if !hasStub {
                step(message, group)
            }
        } catch {
            countDamagedFrame()
        }
    }

    /// Passes a message from another node to Raft.
    @inline(__always)
    func step(_ message: RaftMessage, _ group: RangeGroup) {
        if group.node.receive(message) == .refused {
            countDamagedFrame()
            revealEnd(after: message, group)
            recordLostEntries(group, message)
        }
        markDirty(group)
    }

    /// Election timeouts for which a leader may keep relying on lost entries before the replica is
    /// removed. A leader without a quorum steps down after two.
    private static let lossTimeouts = 3

    /// Detects lost log entries. A leader never sends a commit index above what this replica has
    /// acknowledged. If the local log ends before that index, the disk has lost entries, which can
    /// happen without fsync, and this node needs a new replica.
    ///
    /// The replica is not removed immediately: if a majority has lost entries, no leader could
    /// create new replicas. In that case the leader loses its quorum and steps down, and the next
    /// leader probes each log.
    private func recordLostEntries(_ group: RangeGroup, _ refused: RaftMessage) {
        guard refused.kind == .heartbeat, refused.commit > group.node.lastEntry.index else {
            return
        }
        var loss = LostEntries(
            term: refused.term, last: refused.commit, since: peers.ticks,
            heardAt: peers.ticks)
        if let known = group.loss, known.term == loss.term { loss.since = known.since }
        group.loss = loss
        guard loss.heardAt - loss.since >= Self.lossTimeouts * options.electionTicks else { return }
        // First send the entries known to be committed to the home worker: one of them may split
        // the range.
        settle(group)
        retire(group)
    }

    /// Whether to ignore a message after losing entries. Appends from the leader that relies on
    /// those entries are ignored, because a rejection would count towards its quorum check.
    /// Candidates that also lack the entries are ignored for as long as a replica that has them
    /// might campaign.
    private func shouldIgnore(_ message: RaftMessage, _ group: RangeGroup) -> Bool {
        guard let loss = group.loss else { return false }
        if message.kind == .append { return message.term == loss.term }
        let isVote = message.kind == .vote || message.kind == .preVote
        return isVote && message.index < loss.last
            && peers.ticks - loss.heardAt < Self.lossTimeouts * options.electionTicks
    }
}

/// Entries that a leader relies on, but that the local disk has lost.
struct LostEntries {
    /// The leader's term.
    let term: UInt64
    /// The index of the last lost entry.
    let last: UInt64
    /// The ticks at which the leader first and last referred to the lost entries.
    var since: Int
    let heardAt: Int
}
