import Base

/// Divides `limits.diskReserve` among the writes that add data although the disks are full.
///
/// | write | bound |
/// |---|---|
/// | a new session, its will or its subscription | the data has grown by a quarter of the reserve |
/// | a will, or a message from an outbox | the data has grown by half of it |
/// | a will for a tenant without room | a sixteenth of the reserve in total |
/// | a retained QoS 0 message that replaces another | another sixteenth in total |
/// | a will for a tenant without room, before the disks are full | a sixteenth in each hour |
///
/// The growth is what this node has admitted, but at most what the cluster's data has really grown
/// since it was smallest. Clients that come and go therefore use nothing up. Writes that add no
/// data need no share, because `NodeStore.limitLog` frees their log.
///
/// Shared by the loops of a node. Loops that write at the same time may each exceed a bound once.
package final class DiskReserve: Sendable {
    private enum Cell: Int, CaseIterable {
        /// The part of the reserve that the disk really has.
        case presentBytes
        /// The cluster's data, and its least size since the disks are full.
        case dataBytes, leastDataBytes
        case growth, willBytes, replacementBytes
        /// What wills have taken beyond their tenants' shares, and the reviews since that was zero.
        case earlyWillBytes, reviews
        /// The cluster's sessions and subscriptions, and the fewest since `nameBytes` was zero.
        case rows, leastRows
        /// The same for the memory of this node's replicas.
        case memoryBytes, leastMemoryBytes
        /// What long names have added to `dataBytes`, and the most that one of them has added.
        case nameBytes, longestNameBytes
        /// How many other nodes store a copy of a row.
        case otherCopies
        /// What those nodes have presumably admitted since the last review.
        case presumedGrowth
    }

    /// What a session's record or a subscription counts, with a name of the usual length.
    static var rowBytes: Int { 256 }
    /// A session has two rows. A subscription has a row and a route. Each contains the name.
    private static var nameCopies: Int { 2 }
    private static var sessionDivisor: Int { 4 }
    private static var messageDivisor: Int { 2 }
    private static var allowanceDivisor: Int { 16 }
    /// One write may take this fraction of what is left, so that large ones leave room for others.
    private static var shareDivisor: Int { 64 }
    /// A tiny reserve still lets a few clients connect.
    private static var spaceMin: Int { 16 << 20 }
    private static var reviewsPerHour: Int { 3_600 }

    private let cells = AtomicCells(count: Cell.allCases.count)

    package init() {}

    private var space: Int { max(self[.presentBytes], Self.spaceMin) }

    /// Call it about once a second. `freeBytes` is nil unless this node's own disk is full.
    package func review(areDisksFull: Bool, freeBytes: UInt64?, _ limits: NodeLimits) {
        // What another program has taken of the reserve is not there to be divided.
        self[.presentBytes] =
            limits.remoteDiskReserve ?? min(limits.diskReserve, Int(clamping: freeBytes ?? .max))
        releaseNames(areDisksFull: areDisksFull)
        let data = self[.dataBytes]
        let isUnused = !areDisksFull || self[.growth] == 0
        self[.leastDataBytes] = isUnused ? data : min(self[.leastDataBytes], data)
        self[.growth] = min(self[.growth] + self[.presumedGrowth], data - self[.leastDataBytes])
        self[.presumedGrowth] = 0
        self[.reviews] = (self[.reviews] + 1) % Self.reviewsPerHour
        if self[.reviews] == 0 { self[.earlyWillBytes] = 0 }
        guard !areDisksFull else { return }
        self[.willBytes] = 0
        self[.replacementBytes] = 0
    }

    /// No account of the disk has the length of a name. Long names therefore count at most as if
    /// every additional row had the longest one. A clean session with a will is not among the rows,
    /// but its name is in the memory.
    private func releaseNames(areDisksFull: Bool) {
        let counted = self[.nameBytes]
        func growth(of cell: Cell, since least: Cell) -> Int {
            let now = self[cell]
            self[least] = counted == 0 || !areDisksFull ? now : min(self[least], now)
            return now - self[least]
        }
        let bound = max(
            growth(of: .rows, since: .leastRows) * self[.longestNameBytes],
            growth(of: .memoryBytes, since: .leastMemoryBytes) * Self.nameCopies)
        let released = max(counted - bound, 0)
        add(-released, to: .nameBytes)
        addData(-released)
        if released == counted { self[.longestNameBytes] = 0 }
    }

    /// Records how many nodes store each row.
    package func record(copies: Int) { self[.otherCopies] = max(copies - 1, 0) }

    /// Records that the cluster has more sessions or subscriptions, and that this node's replicas
    /// take more memory. Both numbers may be negative.
    package func addRows(_ count: Int, memoryBytes: Int) {
        if count != 0 { add(count, to: .rows) }
        if memoryBytes != 0 { add(memoryBytes, to: .memoryBytes) }
    }

    /// Records that the cluster's data has grown. `bytes` may be negative.
    package func addData(_ bytes: Int) { if bytes != 0 { add(bytes, to: .dataBytes) } }

    /// Whether the growth leaves no room for further messages.
    var isSpent: Bool { self[.growth] >= space / Self.messageDivisor }

    /// Counts the copies of a message that is stored already.
    func recordCopies(_ bytes: Int) { add(bytes, to: .growth) }

    // Each of these returns false, and takes nothing, if there is no room.

    package func takeSessionSpace(nameBytes: Int, willBytes: Int) -> Bool {
        let longBytes = Self.nameCopies * max(nameBytes - Self.rowBytes, 0)
        let bytes = Self.rowBytes + longBytes + willBytes
        guard take(bytes, .growth, Self.sessionDivisor) else { return false }
        // This disk also stores the rows that other nodes admit. Assume that they admit as many.
        // That counts only if `review` finds the growth, except for a long name.
        let others = self[.otherCopies]
        add(others * (bytes - longBytes), to: .presumedGrowth)
        add(others * longBytes, to: .growth)
        self[.longestNameBytes] = max(self[.longestNameBytes], longBytes)
        add((1 + others) * longBytes, to: .nameBytes)
        addData((1 + others) * longBytes)
        return true
    }

    func takeMessageSpace(_ bytes: Int) -> Bool {
        guard self[.growth] + bytes <= space / Self.messageDivisor else { return false }
        recordCopies(bytes)
        return true
    }

    func takeWillSpace(_ bytes: Int) -> Bool { take(bytes, .willBytes, Self.allowanceDivisor) }

    package func takeEarlyWillSpace(_ bytes: Int) -> Bool {
        take(bytes, .earlyWillBytes, Self.allowanceDivisor)
    }

    func takeReplacementSpace(_ bytes: Int) -> Bool {
        take(bytes, .replacementBytes, Self.allowanceDivisor)
    }

    private func take(_ bytes: Int, _ used: Cell, _ divisor: Int) -> Bool {
        guard bytes <= (space / divisor - self[used]) / Self.shareDivisor else {
            return false
        }
        add(bytes, to: used)
        return true
    }

    private subscript(cell: Cell) -> Int {
        get { Int(truncatingIfNeeded: cells.load(cell.rawValue)) }
        set { cells.publish(cell.rawValue, UInt64(truncatingIfNeeded: newValue)) }
    }

    private func add(_ bytes: Int, to cell: Cell) {
        cells.add(cell.rawValue, UInt64(truncatingIfNeeded: bytes))
    }
}
