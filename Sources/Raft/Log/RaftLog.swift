import Base

/// The log of one replica. It combines the stable part, which is read through the shell, with the
/// unstable tail.
///
/// Tracks three indexes, with the invariant `applied <= applying <= committed`. The log is bounded
/// by compaction, which the shell decides on, and by the limits on uncommitted entries and on
/// entries being applied.
struct RaftLog: ~Copyable {
    let stable: any RaftLogReader
    private(set) var unstable: UnstableLog
    /// The last entry. Cached because every append, vote and heartbeat needs it.
    private(set) var last: EntryID
    /// The last entry known to be stable, or index 0 if unknown. Cached because it precedes a new
    /// append, so its term is looked up for each follower.
    private var lastStable: EntryID
    /// The highest index known to be persisted on a quorum.
    private(set) var committed: UInt64
    /// On the leader, the highest commit index that an append may carry. It is below `.max` only
    /// while all later entries are from `RaftNode.proposeDeferringNotice`.
    var noticeLimit = UInt64.max
    /// Committed entries up to this index may be applied before they are on this replica's disk.
    private var unstableApplyLimit: UInt64 = 0
    /// The highest index that has been handed to the state machine to apply.
    private(set) var applying: UInt64
    /// The highest index that the state machine has applied.
    private(set) var applied: UInt64
    /// The total weight of the entries being applied.
    private var applyingWeight: UInt64 = 0
    let applyingWeightMax: UInt64
    /// True if no more entries are handed out until some of those being applied are done.
    private var isApplyingPaused = false
    private let lines: LineSink

    init(_ stable: any RaftLogReader, applyingWeightMax: UInt64, lines: LineSink) {
        self.stable = stable
        self.applyingWeightMax = applyingWeightMax
        self.lines = lines
        let lastIndex = stable.lastIndex
        unstable = UnstableLog(offset: lastIndex + 1, lines: lines)
        committed = stable.firstIndex - 1
        applying = committed
        applied = committed
        do throws(LogReadError) {
            last = EntryID(term: try stable.term(at: lastIndex), index: lastIndex)
        } catch {
            invariantFailed("cannot read the term of the last entry \(lastIndex): \(error)")
        }
        lastStable = last
    }

    /// The commit index that the leader's appends carry. Heartbeats carry `committed`.
    var announcedCommit: UInt64 { min(committed, noticeLimit) }

    var firstIndex: UInt64 {
        unstable.hasSnapshot ? unstable.snapshotLast.index + 1 : stable.firstIndex
    }

    func term(at index: UInt64) throws(LogReadError) -> UInt64 {
        if index == last.index { return last.term }
        if let term = unstable.term(at: index) { return term }
        if index == lastStable.index, index > 0 { return lastStable.term }
        if index > last.index { throw .unavailable }
        if index + 1 < firstIndex { throw .compacted }
        return try stable.term(at: index)
    }

    /// Returns the entry's term, or zero if the entry is compacted or unavailable.
    func termOrZero(at index: UInt64) -> UInt64 {
        do throws(LogReadError) { return try term(at: index) } catch { return 0 }
    }

    func contains(_ id: EntryID) -> Bool {
        do throws(LogReadError) { return try term(at: id.index) == id.term } catch { return false }
    }

    /// Whether a candidate whose log ends at `other` is at least as up to date as this log.
    func isUpToDate(_ other: EntryID) -> Bool {
        (other.term, other.index) >= (last.term, last.index)
    }

    /// Returns the entries from `index` onwards, up to the weight that one message may carry.
    func entries(from index: UInt64, weightMax: UInt64) throws(LogReadError) -> [RaftEntry] {
        index > last.index ? [] : try entries(index..<last.index + 1, weightMax: weightMax)
    }

    func entries(
        _ range: Range<UInt64>, weightMax: UInt64
    ) throws(LogReadError) -> [RaftEntry] {
        if range.isEmpty { return [] }
        if range.lowerBound >= unstable.offset {
            return unstable.part(range, weightMax: weightMax)
        }
        if range.lowerBound < firstIndex { throw .compacted }
        let cut = min(range.upperBound, unstable.offset)
        var found = try stable.entries(range.lowerBound..<cut, weightMax: weightMax)
        let weight = weightMax == .max ? 0 : found.weight
        // A short result from the stable log means that the next entry would exceed the limit.
        if range.upperBound <= cut || UInt64(found.count) < cut - range.lowerBound
            || weight >= weightMax
        {
            return found
        }
        let rest = unstable.part(cut..<range.upperBound, weightMax: weightMax - weight)
        // `part` always returns at least one entry, so a single entry may exceed the limit.
        if rest.count > 1 || rest.weight <= weightMax - weight { found += rest }
        return found
    }

    func snapshot() throws(LogReadError) -> RaftSnapshot {
        if let snapshot = unstable.snapshot { return snapshot }
        return try stable.snapshot()
    }
}

// MARK: - Appending

extension RaftLog {
    /// The result of appending entries from a leader.
    enum AppendResult {
        /// The log matches the leader's up to this index.
        case matches(upTo: UInt64)
        /// The entry that precedes the new ones is missing or has a different term.
        case differs
        /// The new entries would overwrite committed entries.
        case contradicts
    }

    /// Appends the entries that follow `previous`, skipping those that the log already has.
    mutating func append(
        _ entries: [RaftEntry], after previous: EntryID, leaderCommit: UInt64
    ) -> AppendResult {
        guard contains(previous) else { return .differs }
        let end = previous.index + UInt64(entries.count)
        if let position = entries.firstIndex(where: { !contains($0.id) }) {
            let first = entries[position]
            if first.index <= last.index {
                lines.info(
                    "found conflict at index \(first.index) [existing term: "
                        + "\(termOrZero(at: first.index)), conflicting term: \(first.term)]")
            }
            if first.index <= committed { return .contradicts }
            append(entries.part(position..<entries.count))
        }
        commit(upTo: min(leaderCommit, end))
        return .matches(upTo: end)
    }

    /// Appends entries, replacing any existing entries from their first index onwards.
    mutating func append(_ entries: [RaftEntry]) {
        guard let first = entries.first, let end = entries.last else { return }
        invariant(
            first.index > committed, "append at \(first.index) overwrites commit \(committed)")
        unstable.append(entries, from: first.index)
        if first.index <= lastStable.index { lastStable = EntryID(term: 0, index: 0) }
        last = end.id
    }

    /// Given one entry of another log, returns the last point at which this log could still match
    /// it: the highest index up to `index` whose term is at most `term`. A returned term of zero
    /// means that the term is unknown.
    func latestPossibleMatch(upTo index: UInt64, term: UInt64) -> EntryID {
        var index = index
        while index > 0 {
            do throws(LogReadError) {
                let own = try self.term(at: index)
                if own <= term { return EntryID(term: own, index: index) }
            } catch {
                return EntryID(term: 0, index: index)
            }
            index -= 1
        }
        return EntryID(term: 0, index: 0)
    }

    mutating func restore(_ snapshot: RaftSnapshot) {
        lines.info(
            "log [\(description)] starts to restore snapshot [index: \(snapshot.last.index), "
                + "term: \(snapshot.last.term)]")
        committed = snapshot.last.index
        last = snapshot.last
        lastStable = EntryID(term: 0, index: 0)
        unstable.restore(snapshot)
    }
}

// MARK: - Commit, apply and stable indexes

extension RaftLog {
    /// Raises the commit index. The caller must have checked that the log contains `index`.
    mutating func commit(upTo index: UInt64) {
        guard index > committed else { return }
        invariant(index <= last.index, "commit \(index) is past the last index \(last.index)")
        committed = index
    }

    /// Restores the persisted commit index. It may lag behind a persisted snapshot, because the
    /// snapshot can reach the disk before the commit index does.
    mutating func restoreCommit(_ index: UInt64) {
        invariant(index <= last.index, "stored commit \(index) is past last index \(last.index)")
        committed = max(committed, index)
    }

    mutating func didApply(upTo index: UInt64, weight: UInt64) {
        invariant(
            index >= applied && index <= committed,
            "applied \(index), not in \(applied)...\(committed)")
        applied = index
        applying = max(applying, index)
        applyingWeight -= min(weight, applyingWeight)
        isApplyingPaused = applyingWeight >= applyingWeightMax
    }

    /// Records that entries were handed out to be applied.
    mutating func accept(applying entries: [RaftEntry], fromUnstable: Bool) {
        guard let index = entries.last?.index else { return }
        invariant(index <= committed, "applying \(index) is past commit \(committed)")
        applying = index
        applyingWeight &+= applyingWeightMax == .max ? 0 : entries.weight
        // If more entries could have been applied, the next one must have exceeded the weight
        // limit.
        isApplyingPaused =
            applyingWeight >= applyingWeightMax || index < lastAppliable(fromUnstable)
    }

    private func lastAppliable(_ fromUnstable: Bool) -> UInt64 {
        fromUnstable ? committed : min(committed, max(unstable.offset - 1, unstableApplyLimit))
    }

    /// See `RaftNode.applyUnstable`.
    mutating func applyUnstable(while isAllowed: (RaftEntry) -> Bool) {
        let start = lastAppliable(false) + 1
        guard start <= committed, !unstable.hasSnapshot,
            let waiting = try? entries(start..<committed + 1, weightMax: .max),
            let last = waiting.prefix(while: isAllowed).last
        else { return }
        unstableApplyLimit = last.index
    }

    /// Whether there are committed entries to apply. A pending snapshot must be applied first.
    func hasNextCommitted(fromUnstable: Bool) -> Bool {
        !isApplyingPaused && !unstable.hasSnapshot && applying < lastAppliable(fromUnstable)
    }

    /// Returns the next entries to apply. With `fromUnstable`, this includes entries that are not
    /// on this replica's disk yet, and the caller must persist them before applying them.
    func nextCommitted(fromUnstable: Bool) -> [RaftEntry] {
        guard hasNextCommitted(fromUnstable: fromUnstable) else { return [] }
        let range = applying + 1..<lastAppliable(fromUnstable) + 1
        do throws(LogReadError) {
            return try entries(range, weightMax: applyingWeightMax - applyingWeight)
        } catch {
            invariantFailed("committed entries \(range) cannot be read: \(error)")
        }
    }

    mutating func acceptUnstable() { unstable.acceptInProgress() }

    mutating func becomeStable(upTo id: EntryID) {
        if unstable.becomeStable(upTo: id) { lastStable = id }
    }

    mutating func becomeStable(_ snapshot: RaftSnapshot) {
        if unstable.becomeStable(snapshotAt: snapshot.last.index), unstable.offset == last.index + 1
        {
            lastStable = last
        }
    }
}

extension RaftLog {
    var description: String {
        "committed=\(committed), applied=\(applied), applying=\(applying), "
            + "unstable.offset=\(unstable.offset), "
            + "unstable.offsetInProgress=\(unstable.offsetInProgress), "
            + "len(unstable.Entries)=\(unstable.entries.count)"
    }
}
