import Base

/// The sort order of topics in an index. Topics are compared level by level, so all descendants of
/// a topic directly follow it.
///
/// "/" sorts before every other byte: `a`, `a/b`, `a/c`, `a!`. Topics contain no zero byte, so this
/// is byte order with "/" treated as 0.
enum TopicOrder {
    static let slash = UInt8(ascii: "/")

    /// Negative, zero or positive as `left` comes before, equals or comes after `right`.
    static func compare(
        _ left: UnsafeRawBufferPointer, _ right: UnsafeRawBufferPointer
    ) -> Int {
        let count = min(left.count, right.count)
        var offset = 0
        while offset &+ 8 <= count,
            left.loadUnaligned(fromByteOffset: offset, as: UInt64.self)
                == right.loadUnaligned(fromByteOffset: offset, as: UInt64.self)
        {
            offset &+= 8
        }
        while offset < count {
            let first = left[offset]
            let second = right[offset]
            if first != second {
                if first == slash { return -1 }
                if second == slash { return 1 }
                return first < second ? -1 : 1
            }
            offset &+= 1
        }
        return left.count - right.count
    }
}

/// Compares topics with a filter. For a topic that does not match, it computes the next topic in
/// `TopicOrder` that could match.
///
/// ```
///   filter a/+/c   topic a/b/a    next a/b/c         smaller level: skip to the filter's
///                  topic a/b/d    next after a/b     larger level: skip the subtree
///                  topic a/b      next a/b/c         too short
///                  topic a/b/c/d  next after a/b/c   too long
/// ```
/// A scan of an index in `TopicOrder` can therefore skip ahead. A topic that does not match costs
/// nothing unless it is at a position where a match could be.
struct FilterSeeker {
    private let filter: UnsafeRawBufferPointer
    private let levels: [UnsafeRawBufferPointer]
    /// The filter has no wildcard.
    let isExact: Bool
    private let startsWithWildcard: Bool

    /// The result of comparing a topic with the filter.
    enum Verdict: Equatable {
        case matches
        /// The topic does not match. No later topic matches until this one.
        case next([UInt8])
    }

    /// `filter` must outlive the value.
    init(_ filter: UnsafeRawBufferPointer) {
        var levels: [UnsafeRawBufferPointer] = []
        levels.reserveCapacity(filter.count { $0 == TopicOrder.slash } + 1)
        var start = 0
        for position in 0...filter.count
        where position == filter.count || filter[position] == TopicOrder.slash {
            levels.append(UnsafeRawBufferPointer(rebasing: filter[start..<position]))
            start = position + 1
        }
        self.filter = filter
        self.levels = levels
        isExact = !levels.contains { Self.isPlus($0) || Self.isHash($0) }
        startsWithWildcard = Self.isPlus(levels[0]) || Self.isHash(levels[0])
    }

    private static func isPlus(_ level: UnsafeRawBufferPointer) -> Bool {
        level.count == 1 && level[0] == UInt8(ascii: "+")
    }

    private static func isHash(_ level: UnsafeRawBufferPointer) -> Bool {
        level.count == 1 && level[0] == UInt8(ascii: "#")
    }

    /// The first topic that could match: the levels before the first wildcard.
    var first: [UInt8] { path([], from: 0) }

    func verdict(_ topic: UnsafeRawBufferPointer) -> Verdict {
        if startsWithWildcard, topic.first == UInt8(ascii: "$") {
            return .next([UInt8(ascii: "$") + 1])
        }
        var start = 0
        for (index, level) in levels.enumerated() {
            if Self.isHash(level) { return .matches }
            if start > topic.count {
                // The topic ends before the filter does. "a/#" matches "a".
                if Self.isHash(levels[index]) { return .matches }
                return .next(path([UInt8](topic) + [TopicOrder.slash], from: index))
            }
            var end = start
            while end < topic.count, topic[end] != TopicOrder.slash { end += 1 }
            if !Self.isPlus(level) {
                let name = UnsafeRawBufferPointer(rebasing: topic[start..<end])
                let order = TopicOrder.compare(name, level)
                if order < 0 { return .next(path([UInt8](topic[..<start]), from: index)) }
                if order > 0 { return .next(behind(topic, start)) }
            }
            start = end + 1
        }
        if start > topic.count { return .matches }
        // The topic has more levels than the filter.
        return .next([UInt8](topic[..<(start - 1)]) + [1])
    }

    /// Returns `head` followed by the filter's levels from `index` up to the next wildcard.
    private func path(_ head: [UInt8], from index: Int) -> [UInt8] {
        let wildcard = levels[index...].firstIndex { Self.isPlus($0) || Self.isHash($0) }
        let start = levels[..<index].reduce(0) { $0 + $1.count + 1 }
        guard let wildcard else { return head + filter[start...] }
        var end = levels[index..<wildcard].reduce(start) { $0 + $1.count + 1 }
        // "a/#" matches "a".
        if Self.isHash(levels[wildcard]), wildcard > index { end -= 1 }
        return head + UnsafeRawBufferPointer(rebasing: filter[start..<end])
    }

    /// Returns a key that sorts after the whole subtree of the level that ends before `start`.
    private func behind(_ topic: UnsafeRawBufferPointer, _ start: Int) -> [UInt8] {
        if start == 0 { return [0xFF] }
        return [UInt8](topic[..<(start - 1)]) + [1]
    }
}
