import Base

/// A sorted map from bytes to bytes whose copies are cheap.
///
/// ```
///   pages:  | pair pair pair | pair pair | pair pair pair pair | ...
/// ```
/// A copy shares all pages. The first change after a copy duplicates the list of pages and one
/// page, so the owner can hand a copy to other threads after every change. No page is empty, and
/// none has more than `pageMax` pairs. The owner bounds the number of pairs.
struct SortedPairs: Sendable {
    /// A key and its value in one allocation.
    struct Pair: Sendable {
        private let bytes: [UInt8]
        private let keyCount: Int

        init(key: [UInt8], value: [UInt8]) {
            bytes = [UInt8](unsafeUninitializedCapacity: key.count + value.count) { buffer, count in
                _ = buffer[..<key.count].initialize(fromContentsOf: key)
                count = buffer[key.count...].initialize(fromContentsOf: value)
            }
            keyCount = key.count
        }

        var key: ArraySlice<UInt8> { bytes[..<keyCount] }
        var value: ArraySlice<UInt8> { bytes[keyCount...] }
        var byteCount: Int { bytes.count }

        /// Negative, zero or positive if this pair's key is before, equal to or after `other`.
        fileprivate func compare(_ other: [UInt8]) -> Int {
            bytes.withUnsafeBytes { own in
                other.withUnsafeBytes {
                    KeyOrder.compare(UnsafeRawBufferPointer(rebasing: own[..<keyCount]), $0)
                }
            }
        }
    }

    /// Balances the two copies: a batch of scattered changes copies a page for each of them, and
    /// every batch copies the list of pages.
    private static let pageMax = 128

    private var pages: [[Pair]] = []
    /// The size of the keys and values of each page.
    private var pageBytes: [Int] = []
    private(set) var count = 0
    /// The total size of the keys and values.
    private(set) var byteCount = 0

    subscript(key: [UInt8]) -> Pair? {
        first(from: key).flatMap { $0.compare(key) == 0 ? $0 : nil }
    }

    /// The first pair whose key is not before `key`.
    func first(from key: [UInt8]) -> Pair? {
        let (page, index) = position(of: key)
        return page < pages.count ? pages[page][index] : nil
    }

    /// Passes the pairs from `key` on to `body`, in order, until it returns false.
    func scan(from key: [UInt8], _ body: (Pair) -> Bool) {
        var (page, index) = position(of: key)
        while page < pages.count {
            for pair in pages[page][index...] where !body(pair) { return }
            (page, index) = (page + 1, 0)
        }
    }

    /// The number of pairs with keys in `start..<end`. Takes one step for each page of them.
    func count(from start: [UInt8], to end: [UInt8]) -> Int {
        let (first, last) = (position(of: start), position(of: end))
        return pages[first.page..<last.page].reduce(last.index - first.index) { $0 + $1.count }
    }

    /// The size of the pairs with keys in `start..<end`. Takes one step for each page of them.
    func byteCount(from start: [UInt8], to end: [UInt8]) -> Int {
        func before(_ position: (page: Int, index: Int)) -> Int {
            position.index == 0 ? 0 : Self.byteCount(of: pages[position.page][..<position.index])
        }
        let (first, last) = (position(of: start), position(of: end))
        return pageBytes[first.page..<last.page].reduce(before(last) - before(first), +)
    }

    private static func byteCount(of pairs: ArraySlice<Pair>) -> Int {
        pairs.reduce(0) { $0 + $1.byteCount }
    }

    /// The pair at a position that `number` selects; nil if the map is empty.
    func sample(_ number: UInt64) -> Pair? {
        guard !pages.isEmpty else { return nil }
        let page = pages[Int(number % UInt64(pages.count))]
        return page[Int((number >> 32) % UInt64(page.count))]
    }

    mutating func put(_ key: [UInt8], _ value: [UInt8]) {
        let pair = Pair(key: key, value: value)
        let (page, index) = position(of: key)
        byteCount += pair.byteCount
        if page < pages.count, pages[page][index].compare(key) == 0 {
            byteCount -= pages[page][index].byteCount
            pageBytes[page] += pair.byteCount - pages[page][index].byteCount
            pages[page][index] = pair
            return
        }
        count += 1
        if page < pages.count {
            pages[page].insert(pair, at: index)
            pageBytes[page] += pair.byteCount
            guard pages[page].count > Self.pageMax else { return }
            let full = pages[page]
            let middle = full.count / 2
            pages.replaceSubrange(
                page...page, with: [Array(full[..<middle]), Array(full[middle...])])
            let moved = Self.byteCount(of: full[middle...])
            pageBytes[page] -= moved
            pageBytes.insert(moved, at: page + 1)
        } else if page > 0, pages[page - 1].count < Self.pageMax {
            pages[page - 1].append(pair)
            pageBytes[page - 1] += pair.byteCount
        } else {
            pages.append([pair])
            pageBytes.append(pair.byteCount)
        }
    }

    mutating func remove(_ key: [UInt8]) {
        let (page, index) = position(of: key)
        guard page < pages.count, pages[page][index].compare(key) == 0 else { return }
        count -= 1
        let removed = pages[page].remove(at: index).byteCount
        byteCount -= removed
        pageBytes[page] -= removed
        guard pages[page].isEmpty else { return }
        pages.remove(at: page)
        pageBytes.remove(at: page)
    }

    /// The position of the first pair that is not before `key`, or `(pages.count, 0)`.
    private func position(of key: [UInt8]) -> (page: Int, index: Int) {
        // Loading appends in key order, so try the end first.
        guard let last = pages.last?.last, last.compare(key) >= 0 else { return (pages.count, 0) }
        let page = pages.indices.partitionPoint {
            pages[$0][pages[$0].count - 1].compare(key) >= 0
        }
        let pairs = pages[page]
        return (page, pairs.indices.partitionPoint { pairs[$0].compare(key) >= 0 })
    }

    /// The keys whose pairs differ from those in `old`. Pages that both share are skipped.
    func keys(differingFrom old: SortedPairs) -> [[UInt8]] {
        func address(_ page: [Pair]) -> UnsafeRawPointer? { page.withUnsafeBytes(\.baseAddress) }
        var new = pages[...]
        var earlier = old.pages[...]
        var keys: [[UInt8]] = []
        while !new.isEmpty || !earlier.isEmpty {
            if new.first.flatMap(address) == earlier.first.flatMap(address) {
                new = new.dropFirst()
                earlier = earlier.dropFirst()
            } else if let page = new.first,
                earlier.first.map({ page[0].compare(Array($0[0].key)) <= 0 }) ?? true
            {
                keys += new.removeFirst().filter { old[Array($0.key)]?.value != $0.value }.map {
                    Array($0.key)
                }
            } else {
                keys += earlier.removeFirst().map { Array($0.key) }.filter { self[$0] == nil }
            }
        }
        return keys
    }
}
