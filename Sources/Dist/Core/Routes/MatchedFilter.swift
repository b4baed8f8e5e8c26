import Base

/// Identifies the current state of a matching filter in one state machine.
///
/// Equal values imply equal receivers: `revision` increases whenever the receivers change, and
/// whenever the memory of `handle` is reused for another filter.
@usableFromInline
package struct MatchedFilter: Equatable, BitwiseCopyable {
    /// The kind of node that holds the filter's receivers.
    enum Holder {
        static let exact: UInt32 = 0
        static let leaf: UInt32 = 1
        static let branch: UInt32 = 2
        /// The filter that consists of a branch's path followed by "/#".
        static let hash: UInt32 = 3
    }

    /// The number of the machine's range, unique among all ranges that have ever run on its worker.
    var range: UInt32
    var handle: UInt32
    var revision: UInt32
    var holder: UInt32
}

/// Counts changes to the receivers of filters. Handles are hashed onto a fixed set of counters, so
/// one change makes only a few other filters appear changed.
struct FilterRevisions: ~Copyable {
    private static var count: Int { 1_024 }
    private let numbers: UnsafeMutablePointer<UInt32>

    init() {
        numbers = .allocate(capacity: Self.count)
        numbers.initialize(repeating: 0, count: Self.count)
    }

    deinit { numbers.deallocate() }

    private func slot(_ handle: UInt32) -> Int {
        Int((handle &* 0x9E37_79B1) &>> 22) & (Self.count &- 1)
    }

    subscript(handle: UInt32) -> UInt32 { numbers[slot(handle)] }

    /// Records that the receivers of the filter at this handle have changed.
    func raise(_ handle: UInt32) { numbers[slot(handle)] &+= 1 }

    /// Records that the receivers of any filter may have changed.
    func raiseAll() {
        for slot in 0..<Self.count { numbers[slot] &+= 1 }
    }
}

/// Two-step matching for callers with direct access to the table. The first step finds the matching
/// filters and is cheap. The second step reads their receivers, and is skipped if they are already
/// known from another topic.
extension RouteTable {
    /// Appends the filters that match a topic to `found`. Returns false if the search exceeds one
    /// page of work (`pageVisits`) or finds more filters than are worth caching
    /// (`sharedFiltersMax`), or if the table is being split.
    mutating func findFilters(
        _ tenant: UnsafeRawBufferPointer, _ topic: UnsafeRawBufferPointer, areas: MatchAreas,
        range: UInt32, into found: inout [MatchedFilter]
    ) -> Bool {
        if isBeingSplit { return false }
        let root = tenantRoot(tenant)
        guard root != 0 else { return true }
        if areas != .wildcard {
            let entry = findExact(root, topic)
            if entry != 0 { found.append(matched(entry, MatchedFilter.Holder.exact, range)) }
        }
        guard areas != .exact else { return true }
        beginLevels(topic)
        pending.removeAll()
        pending.append(MatchFrame(link: root, depth: 0, isHash: false))
        var visitsLeft = DistLimits.pageVisits
        while let frame = pending.popLast() {
            visitsLeft -= 1
            guard visitsLeft > 0, found.count < DistLimits.sharedFiltersMax else { return false }
            guard let location = visit(frame, topic) else { continue }
            found.append(matched(location.handle, Self.holder(location), range))
        }
        return true
    }

    private func matched(
        _ handle: UInt32, _ holder: UInt32, _ range: UInt32
    ) -> MatchedFilter {
        MatchedFilter(
            range: range, handle: handle, revision: revisions[handle], holder: holder)
    }

    private static func holder(_ location: Location) -> UInt32 {
        switch location.holder {
        case .exact: MatchedFilter.Holder.exact
        case .leaf: MatchedFilter.Holder.leaf
        case .branch:
            location.isHash ? MatchedFilter.Holder.hash : MatchedFilter.Holder.branch
        }
    }

    /// Writes the receivers of a filter. The table must not have changed since the filter was
    /// found. Returns false if the receivers do not fit in one response.
    func emit(_ filter: MatchedFilter, into writer: inout ByteWriter) -> Bool {
        var page = MatchPage(bytesEnd: DistLimits.responseBytes, visitsLeft: 0)
        let location =
            switch filter.holder {
            case MatchedFilter.Holder.exact:
                Location(
                    slot: slot(filter.handle, Exact.own), holder: .exact, handle: filter.handle)
            case MatchedFilter.Holder.leaf: leafLocation(filter.handle)
            case MatchedFilter.Holder.branch: ownLocation(filter.handle)
            default: hashLocation(filter.handle)
            }
        return emit(location, from: nil, page: &page, into: &writer) == nil
    }
}
