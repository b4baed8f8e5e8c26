/// Compares the sets of topics that valid filters match.
package enum TopicCoverage {
    /// Whether one of `filters` covers each of `others`. An empty list of filters covers all.
    package static func covers(_ filters: [[UInt8]], all others: [[UInt8]]) -> Bool {
        filters.isEmpty || others.allSatisfy { other in filters.contains { covers($0, other) } }
    }

    /// Whether `filter` matches every topic that `other` matches.
    private static func covers(_ filter: [UInt8], _ other: [UInt8]) -> Bool {
        if other.first == UInt8(ascii: "$"), filter.first != other.first { return false }
        var rest = levels(of: other)[...]
        for level in levels(of: filter) {
            if level.elementsEqual("#".utf8) { return true }
            guard let next = rest.popFirst(), !next.elementsEqual("#".utf8),
                level == next || level.elementsEqual("+".utf8)
            else { return false }
        }
        return rest.isEmpty
    }

    package static func levels(of name: [UInt8]) -> [ArraySlice<UInt8>] {
        name.split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false)
    }
}
