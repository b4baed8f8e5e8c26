import Base
import RangeAPI

/// The subscriptions of a session that has too many for one list of `PackedSubscriptions`.
///
/// A lookup or change is a binary search for the page and a scan of that page. It continues from
/// the last one if it can, because the filters of a packet tend to ascend. Owned by a
/// `SessionBytes`, and bounded by the tenant's limit on filters. Invariant: the pages are in filter
/// order, and none is empty.
final class SubscriptionPages {
    /// One packed list and the number of its subscriptions.
    private struct Page {
        var bytes: [UInt8]
        var count: Int

        func read<Result>(_ body: (PackedSubscriptions) -> Result) -> Result {
            bytes.withUnsafeBytes { body(PackedSubscriptions(bytes: $0)) }
        }
    }

    private var pages: [Page] = []
    /// The place of a subscription that was used last, or the start of a page.
    private var recent = (page: 0, offset: 0)

    var isEmpty: Bool { pages.isEmpty }
    var byteCount: Int { pages.reduce(0) { $0 + $1.bytes.capacity } }

    /// The last page that does not start after `filter`, or else the first. One must exist.
    private func page(of filter: [UInt8]) -> Int {
        let next = (1..<pages.count).partitionPoint { sorts(filter, beforePage: $0) }
        return next - 1
    }

    private func sorts(_ filter: [UInt8], beforePage page: Int, offset: Int = 0) -> Bool {
        pages[page].read { list in
            filter.withUnsafeBytes { KeyOrder.compare(list.filter(at: offset), $0) > 0 }
        }
    }

    /// The page of a filter, and its `PackedSubscriptions.range` there. A page must exist.
    private func place(of filter: [UInt8]) -> (page: Int, range: Range<Int>) {
        if sorts(filter, beforePage: recent.page, offset: recent.offset)
            || recent.page + 1 < pages.count && !sorts(filter, beforePage: recent.page + 1)
        {
            recent = (page(of: filter), 0)
        }
        let range = pages[recent.page].read { $0.range(of: filter, from: recent.offset) }
        if !range.isEmpty { recent.offset = range.lowerBound }
        return (recent.page, range)
    }

    func contains(_ filter: [UInt8]) -> Bool { !isEmpty && !place(of: filter).range.isEmpty }

    func subscription(_ filter: [UInt8]) -> StoredSubscription? {
        guard !isEmpty else { return nil }
        let (at, range) = place(of: filter)
        return range.isEmpty ? nil : pages[at].read { $0.subscription(at: range.lowerBound) }
    }

    /// Adds a subscription, or replaces the one with the same filter.
    func put(_ subscription: StoredSubscription) {
        let (at, old) = isEmpty ? (0, 0..<0) : place(of: subscription.filter)
        if isEmpty { pages.append(Page(bytes: [], count: 0)) }
        PackedSubscriptions.pack(subscription).withSpan {
            pages[at].bytes.replaceSubrange(old, with: $0.borrowedBytes)
        }
        if old.isEmpty { pages[at].count += 1 }
        recent = (at, old.lowerBound)
        divideIfFull(at)
    }

    private func divideIfFull(_ at: Int) {
        let page = pages[at]
        guard page.count > 1, page.bytes.count > PackedSubscriptions.bytesMax else { return }
        let kept = page.count / 2
        let cut = page.read { $0.offset(skipping: kept) }
        pages[at] = Page(bytes: Array(page.bytes[..<cut]), count: kept)
        pages.insert(Page(bytes: Array(page.bytes[cut...]), count: page.count - kept), at: at + 1)
        recent = (at, 0)
    }

    func remove(_ filter: [UInt8]) {
        guard !isEmpty else { return }
        let (at, old) = place(of: filter)
        guard !old.isEmpty else { return }
        recent = (0, 0)
        pages[at].bytes.removeSubrange(old)
        pages[at].count -= 1
        if pages[at].count == 0 {
            pages.remove(at: at)
        } else if pages[at].bytes.count < pages[at].bytes.capacity / 4 {
            pages[at].bytes = pages[at].read { [UInt8]($0.bytes) }
        }
    }

    /// Calls `body` with each subscription after the first `skip`, until it returns false.
    func forEach(skipping skip: Int, _ body: (StoredSubscription) -> Bool) {
        var left = skip
        for page in pages {
            let continues =
                left >= page.count
                || page.read { $0.forEach(from: $0.offset(skipping: left), body) }
            guard continues else { return }
            left = max(left - page.count, 0)
        }
    }

    /// The first filter that does not sort before `start`.
    func firstFilter(from start: [UInt8]) -> [UInt8]? {
        guard !isEmpty else { return nil }
        for page in pages[page(of: start)...] {
            let offset = page.read { $0.range(of: start).lowerBound }
            if offset < page.bytes.count { return page.read { [UInt8]($0.filter(at: offset)) } }
        }
        return nil
    }

    /// Whether a filter consists of `prefix` and a part that matches `topic`. The sorted filters
    /// serve as a trie, so only those that match the topic's first levels are visited.
    func hasMatch(for topic: UnsafeRawBufferPointer, after prefix: [UInt8]) -> Bool {
        let slash = UInt8(ascii: "/")
        let levels = topic.split(separator: slash, omittingEmptySubsequences: false)
        var open = [(path: prefix, depth: 0)]
        while let (path, depth) = open.popLast() {
            guard firstFilter(from: path)?.starts(with: path) == true else { continue }
            // A wildcard at the first level does not match names that begin with $.
            let allowsWildcard = depth > 0 || topic.first != UInt8(ascii: "$")
            if allowsWildcard, subscription(path + "#".utf8) != nil { return true }
            guard depth < levels.count else { continue }
            var filters = [path + levels[depth]]
            if allowsWildcard { filters.append(path + "+".utf8) }
            for filter in filters {
                if depth + 1 == levels.count, subscription(filter) != nil { return true }
                open.append((filter + [slash], depth + 1))
            }
        }
        return false
    }
}
