import Base

/// Caches the entries of the last append, so that followers at the same index share them.
struct SentSlice {
    var start: UInt64 = 0
    var entries: [RaftEntry] = []
}

extension RaftNode {
    /// Raises the commit index when the shell has learned out of band that entries of this log are
    /// committed.
    package mutating func raiseCommit(upTo index: UInt64) {
        log.commit(upTo: min(index, log.last.index))
    }

    /// Sends each follower the entries that it lacks. Even an empty append is sent, to carry the
    /// commit index.
    mutating func broadcastAppend() {
        var slice = SentSlice()
        for position in table.members.indices where table.members[position].id != id {
            _ = trySendAppend(to: position, evenIfEmpty: true, &slice)
        }
    }

    mutating func sendAppend(to position: Int) {
        var slice = SentSlice()
        _ = trySendAppend(to: position, evenIfEmpty: true, &slice)
    }

    /// Sends one append, or a snapshot if the required entries have been compacted. Returns false
    /// if nothing was sent.
    mutating func trySendAppend(
        to position: Int, evenIfEmpty: Bool, _ slice: inout SentSlice
    ) -> Bool {
        let next = table.members[position].next
        if table.members[position].isPaused { return false }
        do throws(LogReadError) {
            let previousTerm = try log.term(at: next - 1)
            // While the window is full, send only empty appends. Their responses free the window if
            // all of its appends were lost.
            let isFull =
                table.members[position].state == .replicate
                && table.members[position].inflights.isFull
            if isFull {
                slice = SentSlice()
            } else if slice.start != next || slice.entries.isEmpty {
                slice.entries = try log.entries(from: next, weightMax: options.messageWeightMax)
                slice.start = next
            }
            if slice.entries.isEmpty, !evenIfEmpty { return false }
            if table.members[position].state == .probe,
                slice.entries.payloadByteCount > options.probeByteCountMax
            {
                sendAppend(to: position, after: previousTerm, [])
                table.members[position].isFlowPaused = true
                return true
            }
            sendAppend(to: position, after: previousTerm, slice.entries)
            return true
        } catch {
            switch error {
            case .compacted: return sendSnapshot(to: position)
            case .unavailable: return false
            }
        }
    }

    private mutating func sendAppend(
        to position: Int, after previousTerm: UInt64, _ entries: [RaftEntry]
    ) {
        var message = RaftMessage(
            .append, to: table.members[position].id, index: table.members[position].next - 1,
            logTerm: previousTerm, entries: entries)
        message.commit = log.announcedCommit
        send(message)
        table.members[position].didSend(
            entryCount: entries.count, byteCount: entries.payloadByteCount, commit: message.commit)
    }

    private mutating func sendSnapshot(to position: Int) -> Bool {
        let replica = table.members[position].id
        guard table.members[position].isRecentlyActive else {
            lines.debug("ignore sending snapshot to \(replica) since it is not recently active")
            return false
        }
        let snapshot: RaftSnapshot
        do throws(LogReadError) {
            snapshot = try log.snapshot()
        } catch {
            lines.debug(
                "\(id) failed to send snapshot to \(replica) because snapshot is temporarily "
                    + "unavailable")
            return false
        }
        invariant(snapshot.last.index > 0, "cannot send an empty snapshot to \(replica)")
        lines.debug(
            "\(id) [firstindex: \(log.firstIndex), commit: \(log.committed)] sent snapshot[index: "
                + "\(snapshot.last.index), term: \(snapshot.last.term)] to \(replica) "
                + "[\(table.members[position])]")
        table.members[position].becomeSnapshot(index: snapshot.last.index)
        lines.debug(
            "\(id) paused sending replication messages to \(replica) [\(table.members[position])]")
        var message = RaftMessage(.snapshot, to: replica)
        message.snapshot = snapshot
        send(message)
        return true
    }

    /// Sends a heartbeat to every follower. Its commit index is capped at what that follower is
    /// known to have.
    mutating func broadcastHeartbeat(quiescingAt last: EntryID? = nil, toLearners: Bool = true) {
        for position in table.members.indices where table.members[position].id != id {
            if !toLearners, table.members[position].isLearner { continue }
            let commit = min(table.members[position].match, log.committed)
            var message = RaftMessage(
                .heartbeat, to: table.members[position].id, index: last?.index ?? 0,
                logTerm: last?.term ?? 0)
            message.commit = commit
            message.hint = reads.newest
            send(message)
            table.members[position].sentCommit = commit
        }
    }
}
