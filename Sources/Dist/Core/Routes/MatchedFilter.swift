import Base

/// A filter that matches a topic, as one machine has it now.
///
/// Equal values name equal receivers: `revision` rises with every change of them, and whenever the
/// memory of `handle` is given to another filter.
@usableFromInline
package struct MatchedFilter: Equatable, BitwiseCopyable {
    /// Where the filter's receivers hang.
    enum Holder {
        static let exact: UInt32 = 0
        static let leaf: UInt32 = 1
        static let branch: UInt32 = 2
        /// The "/#" of a branch.
        static let hash: UInt32 = 3
    }

    /// Number of the machine's range among those that were ever on its worker.
    var range: UInt32
    var handle: UInt32
    var revision: UInt32
    var holder: UInt32
}

/// How often the receivers of filters have changed: one number for each group of handles, so that
/// a change makes few others look changed.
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

    /// The receivers of the filter at this handle are others from now on.
    func raise(_ handle: UInt32) { numbers[slot(handle)] &+= 1 }

    /// Those of every filter may be.
    func raiseAll() {
        for slot in 0..<Self.count { numbers[slot] &+= 1 }
    }
}

/// Matching in two steps, for who may look into the table itself: first which filters match, which
/// is cheap, then their receivers, if they are not known from another topic.
extension RouteTable {
    /// Appends the filters that match a topic to `found`. False if that is more than one page of
    /// work (`pageVisits`), or more filters than are worth remembering (`sharedFiltersMax`).
    mutating func findFilters(
        _ tenant: UnsafeRawBufferPointer, _ topic: UnsafeRawBufferPointer, areas: MatchAreas,
        range: UInt32, into found: inout [MatchedFilter]
    ) -> Bool {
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

    /// Writes the receivers of a filter that was found since the table last changed. False if
    /// they do not fit one answer.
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
