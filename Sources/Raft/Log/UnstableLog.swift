import Base

/// The tail of the log that is not known to be on disk yet: entries, and possibly a snapshot that
/// replaces everything before them.
///
/// ```
///   ... stable ...| offset ... being written ...| offsetInProgress ... not handed out yet ...
/// ```
///
/// `offset` may be below the end of the stable log, in which case the next write truncates the
/// stable log.
struct UnstableLog: ~Copyable {
    private var storedSnapshot = Box<RaftSnapshot>()
    /// The snapshot's last entry, or index 0 if there is no snapshot.
    private(set) var snapshotLast = EntryID(term: 0, index: 0)
    /// `entries[0]` has the log index `offset`.
    private(set) var entries: [RaftEntry] = []
    private(set) var offset: UInt64
    /// Entries below this index are being written. Invariant: offset <= offsetInProgress.
    private(set) var offsetInProgress: UInt64
    private var isSnapshotInProgress = false
    private let lines: LineSink

    init(offset: UInt64, lines: LineSink) {
        self.offset = offset
        offsetInProgress = offset
        self.lines = lines
    }

    var snapshot: RaftSnapshot? { storedSnapshot.value }
    var hasSnapshot: Bool { snapshotLast.index > 0 }

    private mutating func keep(_ snapshot: RaftSnapshot?) {
        storedSnapshot = Box(snapshot)
        snapshotLast = snapshot?.last ?? EntryID(term: 0, index: 0)
    }

    /// One past the last entry.
    var end: UInt64 { offset + UInt64(entries.count) }

    /// Returns the term of an unstable entry or of the snapshot's last entry, or nil if `index` is
    /// neither.
    func term(at index: UInt64) -> UInt64? {
        if index >= offset { return index < end ? entries[Int(index - offset)].term : nil }
        return hasSnapshot && snapshotLast.index == index ? snapshotLast.term : nil
    }

    var hasNextEntries: Bool { offsetInProgress < end }
    var hasNextSnapshot: Bool { hasSnapshot && !isSnapshotInProgress }

    /// The entries that have not been handed out for writing yet.
    func nextEntries() -> [RaftEntry] {
        hasNextEntries ? entries.part(Int(offsetInProgress - offset)..<entries.count) : []
    }

    func nextSnapshot() -> RaftSnapshot? { isSnapshotInProgress ? nil : snapshot }

    /// Records that all entries and the snapshot have been handed out for writing.
    mutating func acceptInProgress() {
        offsetInProgress = end
        isSnapshotInProgress = hasSnapshot
    }

    /// Returns the entries in `range`, which must be unstable, up to `weightMax`.
    func part(_ range: Range<UInt64>, weightMax: UInt64) -> [RaftEntry] {
        invariant(
            range.lowerBound >= offset && range.upperBound <= end,
            "range \(range) is outside the unstable log \(offset)..<\(end)")
        let start = Int(range.lowerBound - offset)
        let count = entries.countWithin(weightMax, from: start, to: start + range.count)
        return entries.part(start..<start + count)
    }
}

extension UnstableLog {
    /// Records that the log is on disk up to entry `id`. The caller guarantees that no write in
    /// flight can replace it. Returns false if the unstable log does not contain that entry, or no
    /// longer does.
    mutating func becomeStable(upTo id: EntryID) -> Bool {
        guard let term = term(at: id.index) else {
            lines.info("entry at index \(id.index) missing from unstable log; ignoring")
            return false
        }
        if id.index < offset {
            lines.info("entry at index \(id.index) matched unstable snapshot; ignoring")
            return false
        }
        if term != id.term {
            lines.info(
                "entry at (index,term)=(\(id.index),\(id.term)) mismatched with entry at "
                    + "(\(id.index),\(term)) in unstable log; ignoring")
            return false
        }
        let count = Int(id.index + 1 - offset)
        if count == entries.count { entries = [] } else { entries.removeFirst(count) }
        offset = id.index + 1
        offsetInProgress = max(offsetInProgress, offset)
        return true
    }

    /// Records that a snapshot has been installed. Returns false if it is not the pending snapshot.
    mutating func becomeStable(snapshotAt index: UInt64) -> Bool {
        guard hasSnapshot, snapshotLast.index == index else { return false }
        keep(nil)
        isSnapshotInProgress = false
        return true
    }

    mutating func restore(_ snapshot: RaftSnapshot) {
        offset = snapshot.last.index + 1
        offsetInProgress = offset
        entries = []
        keep(snapshot)
        isSnapshotInProgress = false
    }

    /// Appends entries, replacing any existing entries from `index` onwards.
    mutating func append(_ new: [RaftEntry], from index: UInt64) {
        if index == end {
            if entries.isEmpty { entries = new } else { entries.append(contentsOf: new) }
        } else if index <= offset {
            lines.info("replace the unstable entries from index \(index)")
            entries = new
            offset = index
            offsetInProgress = index
        } else {
            lines.info("truncate the unstable entries before index \(index)")
            entries.removeLast(Int(end - index))
            entries.append(contentsOf: new)
            offsetInProgress = min(offsetInProgress, index)
        }
    }
}
