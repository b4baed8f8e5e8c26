import Base

/// The part of a long queue whose index entries are in the state store and not in memory.
///
/// ```
///  SessionQueue.entries      paged: first ..< end        recent
///  [ in memory, oldest ]     [ rows in the store ]       [ in memory, newest ]
/// ```
/// Every sequence has a row or belongs to one of the `PagedGaps`, which have rows of their own, so
/// a few numbers describe them. `recent` lets a queue stop paging while messages keep arriving.
///
/// Owned by one `SessionQueue`. `first`, `end` and `recent` are equal on all replicas. Memory is 8
/// bytes for each page and 16 for each run of shared bodies; the machine bounds `recent`.
final class PagedEntries {
    /// The leader's progress in loading the next entries. Not replicated.
    enum Loading {
        case idle
        /// Too many reads are in flight; see `InboxMachine.pumpWaiting`.
        case waitingToRead
        /// The rows are being read, or the command that carries them is being committed.
        case inFlight
    }

    private(set) var first: UInt64
    private(set) var end: UInt64
    /// The entries after the paged ones. Their sequence numbers are consecutive and start at `end`.
    private(set) var recent: [SessionQueue.Entry] = []
    /// The paged entries that refer to a shared body. Nil if there is none.
    private(set) var sharedBodies: BodyRuns?
    private var links: BodyLinks
    var loading = Loading.idle
    /// The leader loads no entry until the client returns, or until `scanTime`. The entries in
    /// memory are those that can never be paged. See `InboxMachine+Parking`.
    private(set) var isParked = false
    private(set) var scanTime = ScanTime.never
    /// Whether a row was added that is so large that a page may be shorter than a block.
    private(set) var hasLargeRows = false
    private(set) var gaps = PagedGaps()
    var sweep = SweepPlan()

    /// The exclusive end sequence of each full page. Pages only bound the size of reads, so
    /// replicas may have different page boundaries.
    private var pageEnds: ArraySlice<UInt64> = []
    private var lastPage = PageFill()
    /// The paged entries after the last block boundary. Equal on all replicas.
    private var lastBlock = PagedBlock.Builder()
    /// The blocks and gaps whose rows the current command has yet to write.
    private(set) var newBlocks: [PagedBlock] = []
    private var newGaps: [Range<UInt64>] = []

    init(first: UInt64, _ links: BodyLinks) {
        self.links = links
        self.first = first
        end = first
    }

    /// Restores the entries of a parked queue.
    init(_ packed: PackedQueue, _ extras: PackedQueue.Extras, end: UInt64, _ links: BodyLinks) {
        self.links = links
        self.end = end
        gaps = extras.expiring.gaps
        sweep = extras.expiring.sweep
        first = end - UInt64(packed.messages) - gaps.sequences
        sharedBodies = extras.shared?.bodies
        isParked = true
        scanTime = packed.scanTime
        lastBlock = PagedBlock.Builder(after: packed.lastBlock)
        var pageEnd = first + PagedBlock.entryCount
        while pageEnd <= end {
            pageEnds.append(pageEnd)
            pageEnd += PagedBlock.entryCount
        }
    }

    func park(until time: ScanTime) {
        isParked = true
        scanTime = time
        lastBlock.compact()
    }

    func unpark() {
        isParked = false
        scanTime = .never
    }

    /// Writes the end of the counters row. Fields are left out from where all are unset.
    func encodeExpiry(into writer: inout ByteWriter) {
        guard isParked || !sweep.isEmpty else { return }
        writer.append(UInt8(isParked ? 1 : 0))
        guard scanTime != .never || !sweep.isEmpty else { return }
        writer.append(bigEndian: scanTime.milliseconds)
        guard !sweep.isEmpty else { return }
        writer.append(bigEndian: sweep.time)
        writer.append(bigEndian: sweep.end)
    }

    /// What restores these entries besides their sequences and bodies, or nil if that needs more.
    var parkedSum: PagedBlock.Sum? {
        isParked && loading == .idle && recent.isEmpty && newBlocks.isEmpty && newGaps.isEmpty
            ? lastBlock.sum : nil
    }

    /// The object without its lists.
    private static var objectBytes: Int { 232 }

    var memoryBytes: Int {
        Self.objectBytes + lastBlock.memoryBytes + recent.count
            * MemoryLayout<SessionQueue.Entry>.stride
            + (sharedBodies?.memoryBytes ?? 0)
    }

    /// The number of paged entries, excluding the recent ones.
    var count: Int { span - Int(gaps.sequences) }
    /// The same, including the sequences in gaps.
    var span: Int { Int(end - first) }

    /// Adds the newest entry and keeps it in memory.
    func appendRecent(_ entry: SessionQueue.Entry) { recent.append(entry) }

    /// Adds the newest entry to the paged ones. `recent` must be empty.
    func appendPaged(_ entry: SessionQueue.Entry) {
        end = entry.sequence + 1
        recordBody(of: entry)
        if lastPage.add(entry) { pageEnds.append(end) }
        if let block = lastBlock.append(entry) { newBlocks.append(block) }
        if isParked { lastBlock.compact() }
    }

    private func recordBody(of entry: SessionQueue.Entry) {
        if entry.rowBytes > InboxLimits.smallRowBytesMax { hasLargeRows = true }
        if entry.body >= 0 { appendBody(.init(sequence: entry.sequence, body: entry.body)) }
    }

    private func appendBody(_ reference: BodyRuns.Reference) {
        if sharedBodies == nil { sharedBodies = BodyRuns(links) }
        sharedBodies?.append(reference)
    }

    /// Removes the oldest reference to a shared body, and returns the body's index.
    func popSharedBody() -> Int32? {
        defer { if sharedBodies?.firstSequence == nil { sharedBodies = nil } }
        return sharedBodies?.popFirst()?.body
    }

    /// Adds the entries of a stored block, which starts at `end`.
    func appendPaged(_ block: PagedBlock) {
        if !lastPage.hasRoom(for: block) { endPage(at: block.first) }
        end = block.end
        if !block.pageBreaks.isEmpty { hasLargeRows = true }
        for last in block.pageBreaks { endPage(at: block.first + UInt64(last) + 1) }
        let isFull = lastPage.add(entries: Int(PagedBlock.entryCount), bytes: Int(block.bytes))
        if isFull { endPage(at: end) }
    }

    /// Adds a stored gap, which starts at `end`.
    func appendGap(length: UInt64) {
        end += length
        gaps.add(length: length)
        lastBlock = PagedBlock.Builder()
    }

    private func endPage(at sequence: UInt64) {
        if sequence > pageEnds.last ?? first { pageEnds.append(sequence) }
        lastPage = PageFill()
    }

    @discardableResult
    func takeNewBlocks() -> [PagedBlock] {
        defer { newBlocks = [] }
        return newBlocks
    }

    func takeNewGaps() -> [Range<UInt64>] { exchange(&newGaps, with: []) }

    /// Pages out the recent entries.
    func pageOutRecent() {
        for entry in recent { appendPaged(entry) }
        recent = []
    }

    /// Pages out entries that come before `first`. The sequences between them become gaps.
    func prepend(_ entries: [SessionQueue.Entry]) {
        guard let oldest = entries.first else { return }
        var page = PageFill()
        var ends = entries.filter { page.add($0) }.map { $0.sequence + 1 }
        if ends.last != first { ends.append(first) }
        pageEnds.insert(contentsOf: ends, at: pageEnds.startIndex)
        let later = sharedBodies.take()
        for entry in entries { recordBody(of: entry) }
        if let later { sharedBodies?.append(contentsOf: later) }
        sharedBodies = sharedBodies ?? later
        var builder = PagedBlock.Builder()
        for (index, entry) in entries.enumerated() {
            if let block = builder.append(entry) { newBlocks.append(block) }
            let next = index + 1 < entries.count ? entries[index + 1].sequence : first
            guard next > entry.sequence + 1 else { continue }
            newGaps.append(entry.sequence + 1..<next)
            gaps.add(length: next - entry.sequence - 1)
            builder = PagedBlock.Builder()
        }
        if lastBlock.count == span { lastBlock.prepend(builder) }
        first = oldest.sequence
    }

    /// Removes the oldest paged entry, whose row is `entry`, and gives that its shared body.
    func removeFirst(_ entry: inout SessionQueue.Entry) {
        entry.body = sharedBodies?.firstSequence == first ? popSharedBody() ?? -1 : -1
        if lastBlock.count == span { lastBlock.removeFirst(entry) }
        advance(by: 1)
    }

    /// Makes a gap of each of these entries, and returns its shared body or -1. The caller writes
    /// the rows.
    func makeGaps(at sequences: [UInt64]) -> [Int32] {
        for _ in sequences { gaps.add(length: 1) }
        // A block with a gap gets no row.
        if let last = sequences.last, end - last <= lastBlock.count {
            lastBlock = PagedBlock.Builder()
        }
        let bodies = sequences.map { sharedBodies?.remove(sequence: $0) ?? -1 }
        if sharedBodies?.firstSequence == nil { sharedBodies = nil }
        return bodies
    }

    /// Removes the gap that starts at `first`.
    func removeGap(length: UInt64) {
        gaps.remove(length: length)
        advance(by: length)
    }

    private func advance(by length: UInt64) {
        first += length
        while let pageEnd = pageEnds.first, pageEnd <= first { pageEnds.removeFirst() }
        sweep.advance(to: first)
    }

    /// Returns the next entries to read and the number of pages that they span. Whole pages are
    /// added until they cover `wanted` entries.
    func nextRead(wanted: Int) -> (sequences: Range<UInt64>, pages: Int) {
        let most = gaps.isEmpty ? .max : InboxLimits.sequencesPerReadWithGaps
        var pages = 0
        for pageEnd in pageEnds {
            pages += 1
            if pageEnd - first >= min(wanted, most) || pages == InboxLimits.indexPagesPerRead {
                return ((first..<pageEnd).prefix(most), pages)
            }
        }
        return ((first..<end).prefix(most), pages + 1)
    }

    /// The exclusive end of the page that holds a paged entry.
    func pageEnd(after sequence: UInt64) -> UInt64 { pageEnds.first { $0 > sequence } ?? end }

    /// Remaps the entries' shared body indices to another body table, which has these links.
    func replaceBodies(_ replacement: (Int32) -> Int32, _ links: BodyLinks) {
        self.links = links
        let old = sharedBodies.take()
        while let reference = old?.popFirst() {
            appendBody(.init(sequence: reference.sequence, body: replacement(reference.body)))
        }
        for index in recent.indices where recent[index].body >= 0 {
            recent[index].body = replacement(recent[index].body)
        }
    }
}

/// Counts the entries and message bytes of the page that is being filled.
private struct PageFill {
    private var entries = 0
    private var bytes = 0

    /// Returns true if the entry completes the page; the next entry begins a new one.
    mutating func add(_ entry: SessionQueue.Entry) -> Bool {
        add(entries: 1, bytes: Int(entry.rowBytes))
    }

    func hasRoom(for block: PagedBlock) -> Bool {
        entries + Int(PagedBlock.entryCount) <= InboxLimits.indexPageEntries
            && bytes + Int(block.bytes) < InboxLimits.indexPageBytes
    }

    mutating func add(entries count: Int, bytes byteCount: Int) -> Bool {
        entries += count
        bytes += byteCount
        guard entries >= InboxLimits.indexPageEntries || bytes >= InboxLimits.indexPageBytes else {
            return false
        }
        self = PageFill()
        return true
    }
}
