import Base
import Raft

/// What the replicas of a group tell each other, from node to node.
///
/// ```
///  store u8 | range number u64 | message to the end (Docs/FORMATS.md, Raft messages)
/// ```
/// Every node's cluster loop is reached under `WorkerIndex.consensus`.
extension ConsensusMachine {
    func send(_ message: RaftMessage, of group: RangeGroup) {
        guard let node = group.node(of: message.to) else { return }
        send(message, of: group.range, to: node)
    }

    func send(_ message: RaftMessage, of range: RangeID, to node: NodeID) {
        sendBuffer.send(.raft, to: WorkerAddress(node: node, worker: .consensus)) { writer in
            writer.append(rangeID: range)
            message.encode(into: &writer)
        }
    }

    /// Bytes from another node: what is wrong with them is refused, counted, and changes nothing.
    func receiveMessage(
        _ body: RawSpan, _ reader: inout ByteReader, from sender: WorkerAddress
    ) throws(ByteShortage) {
        let range = try reader.readRangeID(body)
        do throws(RaftDecodeError) {
            let message = try RaftMessage(decoding: body.extracting(reader.offset..<reader.end))
            // Snapshots travel in pieces, and are no message of the group.
            if message.kind == .snapshot { return recordDamage() }
            guard let group = groups[range] else {
                return receiveAsUninitialized(message, of: range, from: sender)
            }
            guard isOpen(to: message.to, of: range, for: sender) else { return }
            group.meet(message.from, on: sender.node)
            // Others that were removed with this one would answer each other for ever.
            if message.kind == .append || message.kind == .heartbeat {
                group.heardAt = peers.ticks
            }
            if message.kind == .vote || message.kind == .preVote {
                sayFarewell(of: group, to: sender)
            }
            if staysUnanswered(message, group) { return }
            if isOverruled(by: message, group) {
                settle(group)
                return retire(group)
            }
            wake(group)
            if group.node.receive(message) == .refused {
                recordDamage()
                recordLoss(group, message)
            }
            markDirty(group)
        } catch {
            recordDamage()
        }
    }

    /// Election timeouts for which a leader goes on counting on lost entries until the replica is
    /// given up. One that no majority answers has stepped down after two.
    private static let lossTimeouts = 3

    /// A leader never says that more is committed than this replica has acknowledged. If its log
    /// ends before that, the disk has lost entries, as one may that is not synced, and its node is
    /// to have a new replica.
    ///
    /// Not at once: where most have lost some, nobody could give them new replicas. Such a leader
    /// hears from too few and steps down, and the next one asks each what it has.
    private func recordLoss(_ group: RangeGroup, _ refused: RaftMessage) {
        guard refused.kind == .heartbeat, refused.commit > group.node.lastEntry.index else {
            return
        }
        var loss = LostEntries(
            term: refused.term, last: refused.commit, since: peers.ticks,
            heardAt: peers.ticks)
        if let known = group.loss, known.term == loss.term { loss.since = known.since }
        group.loss = loss
        guard loss.heardAt - loss.since >= Self.lossTimeouts * options.electionTicks else { return }
        // What is known to be committed goes to the home first: it may cut the range.
        settle(group)
        retire(group)
    }

    /// A leader replaces what was applied here: those who elected it had lost that, as disks may
    /// that are not synced. It would never be replaced here, so the node is to have a new replica.
    private func isOverruled(by message: RaftMessage, _ group: RangeGroup) -> Bool {
        let applied = group.node.appliedIndex
        guard message.kind == .append, message.index < applied, message.term >= group.node.term
        else { return false }
        return message.entries.contains { entry in
            guard entry.index <= applied, let known = group.history.term(at: entry.index) else {
                return false
            }
            return known != entry.term
        }
    }

    /// Appends of a leader that counts on lost entries: a refusal would be a sign of life. And
    /// candidates that lack those entries, too, as long as somebody who has them may stand.
    private func staysUnanswered(_ message: RaftMessage, _ group: RangeGroup) -> Bool {
        guard let loss = group.loss else { return false }
        if message.kind == .append { return message.term == loss.term }
        let isVote = message.kind == .vote || message.kind == .preVote
        return isVote && message.index < loss.last
            && peers.ticks - loss.heardAt < Self.lossTimeouts * options.electionTicks
    }
}

/// Entries that a leader counts on, and that the disk here has lost.
struct LostEntries {
    /// Of the leader.
    let term: UInt64
    /// Index of the last of them.
    let last: UInt64
    /// Ticks of the leader's first word of them and of its last.
    var since: Int
    let heardAt: Int
}
