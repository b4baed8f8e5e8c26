import Base

/// An in-memory Raft log. It is the whole log for volatile groups, tests and the simulator. For a
/// log on disk, it is the tail that the shell keeps in memory.
///
/// Owned by the code that drives the group, on one loop. It grows until it is compacted.
package final class MemoryLog: RaftLogReader {
    package private(set) var hardState = HardState()
    package private(set) var configuration = GroupConfiguration()
    /// The term and index that precede the first entry.
    package private(set) var base = EntryID(term: 0, index: 0)
    private var entries: [RaftEntry] = []
    private var latest = RaftSnapshot()
    /// The approximate memory size of the entries.
    package private(set) var byteCount = 0

    package init() {}

    /// Creates the in-memory tail of a log that is stored elsewhere.
    package init(hardState: HardState, configuration: GroupConfiguration, base: EntryID) {
        self.hardState = hardState
        self.configuration = configuration
        self.base = base
    }

    package var firstIndex: UInt64 { base.index + 1 }
    package var lastIndex: UInt64 { base.index + UInt64(entries.count) }

    package func term(at index: UInt64) throws(LogReadError) -> UInt64 {
        if index < base.index { throw .compacted }
        if index > lastIndex { throw .unavailable }
        return index == base.index ? base.term : entries[Int(index - firstIndex)].term
    }

    package func entries(
        _ range: Range<UInt64>, weightMax: UInt64
    ) throws(LogReadError) -> [RaftEntry] {
        if range.lowerBound <= base.index { throw .compacted }
        if range.upperBound > lastIndex + 1 { throw .unavailable }
        let start = Int(range.lowerBound - firstIndex)
        let count = entries.countWithin(weightMax, from: start, to: start + range.count)
        return entries.part(start..<start + count)
    }

    package func snapshot() throws(LogReadError) -> RaftSnapshot {
        // The compacted entries are reflected in the state machine, which the shell transfers
        // separately.
        if latest.last.index < base.index {
            return RaftSnapshot(last: base, configuration: configuration)
        }
        if latest.last.index == 0 { throw .unavailable }
        return latest
    }

    /// Returns the index up to which the log must be compacted so that at most `byteCount` bytes
    /// remain.
    package func index(keeping byteCount: Int) -> UInt64 {
        var left = self.byteCount
        var index = base.index
        for entry in entries {
            if left <= byteCount { break }
            left -= Self.byteCount(entry)
            index += 1
        }
        return index
    }
}

/// Writes, which must be applied in the order of the `Ready` batches.
extension MemoryLog {
    package func save(_ state: HardState) { hardState = state }

    private static func byteCount(_ entry: RaftEntry) -> Int {
        entry.payload.count + 2 * MemoryLayout<RaftEntry>.stride
    }

    private static func byteCount(_ entries: ArraySlice<RaftEntry>) -> Int {
        entries.reduce(0) { $0 + byteCount($1) }
    }

    /// Appends entries, replacing any existing entries from their first index onwards.
    package func append(_ new: [RaftEntry]) {
        guard let first = new.first?.index, let last = new.last?.index, last >= firstIndex else {
            return
        }
        invariant(first <= lastIndex + 1, "log gap: entry \(first) follows \(lastIndex)")
        if first == lastIndex + 1, entries.isEmpty {
            entries = new
            byteCount = Self.byteCount(new[...])
            return
        }
        let known = first < firstIndex ? Int(firstIndex - first) : 0
        let replaced = Int(lastIndex + 1 - max(first, firstIndex))
        if replaced > 0 { byteCount -= Self.byteCount(entries.suffix(replaced)) }
        byteCount += Self.byteCount(new[known...])
        entries.removeLast(replaced)
        entries.append(contentsOf: new[known...])
    }

    /// Replaces the log with a snapshot from the leader.
    package func install(_ snapshot: RaftSnapshot) {
        latest = snapshot
        configuration = snapshot.configuration
        base = snapshot.last
        entries = []
        byteCount = 0
    }

    /// Records a snapshot of the local state machine, and its configuration for the next start.
    package func note(_ snapshot: RaftSnapshot) {
        invariant(
            snapshot.last.index <= lastIndex,
            "snapshot index \(snapshot.last.index) is past the last index \(lastIndex)")
        latest = snapshot
        configuration = snapshot.configuration
    }

    /// Drops the entries up to an index, which must be applied and persisted.
    package func compact(upTo index: UInt64) throws(LogReadError) {
        let term = try term(at: index)
        if index == base.index { throw .compacted }
        let count = Int(index - base.index)
        byteCount -= Self.byteCount(entries[..<count])
        entries.removeFirst(count)
        base = EntryID(term: term, index: index)
    }
}
