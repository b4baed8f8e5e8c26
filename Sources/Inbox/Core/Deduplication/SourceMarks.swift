import Base

/// The entries of one publisher's outbox that a queue has received.
struct SourceMark: Equatable {
    /// The identity and the origin of an `OutboxSource`.
    typealias Key = (identity: UInt64, origin: UInt64)

    var identity: UInt64
    var origin: UInt64
    var entries: SequenceWindow
    /// Range time of the last use, in milliseconds.
    var usedAt: UInt64

    var key: Key { (identity, origin) }
    /// The mark of no publisher. Its `usedAt` tells when a residue was last reviewed. In a session,
    /// it shows that other marks may be those of transfers.
    var isTimestamp: Bool { key == (0, 0) }
}

/// The marks of one queue, sorted by key.
///
/// A backend has a mark for each device of its fleet, so the marks are kept in pages. No page is
/// empty. `InboxMachine+Marks` bounds their number.
struct SourceMarks {
    /// A page is split at this size, which bounds the marks that an insert moves.
    private static var pageMax: Int { 256 }

    private var pages: [[SourceMark]] = []
    private(set) var count = 0
    /// A lower bound on every `usedAt`, which avoids a scan. It is not stored, and 0 is valid.
    var usedSince: UInt64 = 0
    /// Leader only: the range time until which a requested `forgetSources` is awaited.
    var awaitsSweepUntil: UInt64 = 0

    var isEmpty: Bool { count == 0 }
    var first: SourceMark? { pages.first?.first }
    var all: some Sequence<SourceMark> { pages.joined() }

    subscript(key: SourceMark.Key) -> SourceMark? {
        guard let (page, index) = position(of: key), index < pages[page].count else { return nil }
        return pages[page][index].key == key ? pages[page][index] : nil
    }

    /// Up to `limit` marks, from `key` on.
    func slice(from key: SourceMark.Key, limit: Int) -> [SourceMark] {
        guard let (page, index) = position(of: key) else { return [] }
        return Array(pages[page...].joined().dropFirst(index).prefix(limit))
    }

    mutating func put(_ mark: SourceMark) {
        guard let (page, index) = position(of: mark.key) else {
            pages = [[mark]]
            count = 1
            return
        }
        if index < pages[page].count, pages[page][index].key == mark.key {
            pages[page][index] = mark
            return
        }
        pages[page].insert(mark, at: index)
        count += 1
        guard pages[page].count >= Self.pageMax else { return }
        let full = pages[page]
        let middle = Self.pageMax / 2
        pages.replaceSubrange(page...page, with: [Array(full[..<middle]), Array(full[middle...])])
    }

    /// The mark must exist.
    mutating func remove(_ key: SourceMark.Key) {
        guard let (page, index) = position(of: key) else { return }
        pages[page].remove(at: index)
        count -= 1
        guard pages[page].isEmpty else { return }
        pages.remove(at: page)
        invariant(pages.isEmpty == isEmpty, "\(pages.count) pages hold \(count) marks")
    }

    /// Where the mark is or belongs; nil if there is no page.
    private func position(of key: SourceMark.Key) -> (page: Int, index: Int)? {
        guard !pages.isEmpty else { return nil }
        let page = (0..<pages.count - 1).partitionPoint { pages[$0 + 1][0].key > key }
        return (page, pages[page].indices.partitionPoint { pages[page][$0].key >= key })
    }
}
