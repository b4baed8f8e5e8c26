import Base

/// The end of the log that is not known to be on disk: entries, and a snapshot that replaces all
/// before them.
///
/// ```
///   ... stable ...| offset ... being written ...| offsetInProgress ... not handed out yet ...
/// ```
///
/// `offset` may lie below the end of the stable log: the next write then cuts it.
struct UnstableLog: ~Copyable {
    private var storedSnapshot = Box<RaftSnapshot>()
    /// The snapshot's last entry; index 0 without one.
    private(set) var snapshotLast = EntryID(term: 0, index: 0)
    /// The entry at place 0 has the index `offset`.
    private(set) var entries: [RaftEntry] = []
    private(set) var offset: UInt64
    /// Entries below are being written. Invariant: offset <= offsetInProgress.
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

    /// The term of an entry, or of the snapshot's last; nil if neither is here.
    func term(at index: UInt64) -> UInt64? {
        if index >= offset { return index < end ? entries[Int(index - offset)].term : nil }
        return hasSnapshot && snapshotLast.index == index ? snapshotLast.term : nil
    }

    var hasNextEntries: Bool { offsetInProgress < end }
    var hasNextSnapshot: Bool { hasSnapshot && !isSnapshotInProgress }

    /// What nobody writes yet.
    func nextEntries() -> [RaftEntry] {
        hasNextEntries ? entries.part(Int(offsetInProgress - offset)..<entries.count) : []
    }

    func nextSnapshot() -> RaftSnapshot? { isSnapshotInProgress ? nil : snapshot }

    /// Everything has been handed out to be written.
    mutating func acceptInProgress() {
        offsetInProgress = end
        isSnapshotInProgress = hasSnapshot
    }

    /// Entries of a range that lies here, up to a weight.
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
    /// The log is on disk up to an entry, and no write on its way can replace it. False if the
    /// entry is not, or no longer, the one that stands here.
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

    /// A snapshot is in place. False if it is not the one that was waited for.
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

    /// Appends entries; what stood at their indexes and behind goes.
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
