import Base

/// The filter patterns of a rule table, arranged by level so that a check tests few of them.
///
/// ```
///   site -+- 1 - devices - %c   rows 0, 7      a row is one pattern of one rule;
///         +- 2 - devices - %c   row 1          rows are numbered in file order
///         +- +                  row 2
/// ```
/// The trie only selects candidates: it passes on every row that can match, and the caller tests
/// it. A node holds the rows that end there or continue with `#`, and all its rows if it has few.
/// One instance holds many roots. Immutable once its `RuleIndex` is built.
struct PatternTrie: Sendable {
    /// One pattern of one rule.
    struct Row: Sendable {
        let text: Range<Int>
        /// The rule's index in the table, and the pattern's index in the rule.
        let rule: Int32
        let filter: Int32
        let isAllowing: Bool
        /// See `AccessRule.qosMask`, `forDeliveries` and `publishKinds`.
        let qosMask: UInt8
        let receiveMask: UInt8
        let publishKinds: UInt8
    }

    /// A root, and the most work that one search below it takes. Visiting a node costs 1.
    struct Tree: Sendable {
        fileprivate var node: Int32 = -1
        /// For a topic, or for the patterns that cover a filter.
        var cost = 0
        /// For the patterns that overlap a filter.
        var overlapCost = 0
    }

    private struct Node: Sendable {
        /// The lowest row at or below the node.
        var first: Int32
        var plus: Int32 = -1
        /// Positions in `lists`.
        var rows: Range<Int32> = 0..<0
        /// Positions in `edges`. Literals are sorted by their text.
        var literals: Range<Int32> = 0..<0
        var templates: Range<Int32> = 0..<0
    }

    /// A literal level, or a template: a level with placeholders.
    private struct Edge: Sendable {
        var text: Range<Int>
        var child: Int32
        /// Bit n is set if the text has mark n.
        var marks: UInt8 = 0
        /// If a name is unsafe, the allow rows below match nothing and the deny rows all match the
        /// same topics. These positions in `lists` have the first deny row of each kind.
        var fallback: Range<Int32> = 0..<0
    }

    /// What `first` looks for. Valid during that call.
    private struct Search {
        let subject: UnsafeRawBufferPointer
        let isOverlap: Bool
        /// Only lower rows are of interest.
        var best: Int32
    }

    /// The cost of testing a short row.
    static let rowCost = 8
    /// A node with at most this many rows has no children, and neither has one at this depth.
    private static let leafRowsMax = 1
    private static let depthMax = 16
    private static let slash = UInt8(ascii: "/")

    private(set) var rows: [Row] = []
    private(set) var bytes: [UInt8] = []
    private var nodes: [Node] = []
    private var edges: [Edge] = []
    private var lists: [Int32] = []

    // MARK: Building

    /// Adds the rows of the next rule.
    mutating func addRows(of rule: AccessRule, number: Int) -> Range<Int32> {
        let start = Int32(rows.count)
        for (index, filter) in rule.filters.enumerated() {
            rows.append(
                Row(
                    text: bytes.count..<bytes.count + filter.bytes.count, rule: Int32(number),
                    filter: Int32(index), isAllowing: rule.isAllowing,
                    qosMask: rule.qosMask, receiveMask: rule.forDeliveries.qosMask,
                    publishKinds: rule.publishKinds))
            bytes += filter.bytes
        }
        return start..<Int32(rows.count)
    }

    /// Builds a tree of rows, which must be in ascending order.
    mutating func addTree(of members: [Int32]) -> Tree {
        members.isEmpty ? Tree() : addNode(members, offset: 0, depth: 0)
    }

    /// The members have the same first `offset` bytes, and a level begins after those.
    private mutating func addNode(_ members: [Int32], offset: Int, depth: Int) -> Tree {
        let isLeaf = members.count <= Self.leafRowsMax || depth == Self.depthMax
        var own: [Int32] = []
        var children: [[UInt8]: [Int32]] = [:]
        for member in members {
            let text = bytes[rows[Int(member)].text]
            let level = text.dropFirst(offset).prefix { $0 != Self.slash }
            if isLeaf || offset > text.count || level.first == UInt8(ascii: "#") {
                own.append(member)
            } else {
                children[Array(level), default: []].append(member)
            }
        }
        var node = Node(first: members[0], rows: addList(own))
        var tree = Tree(cost: 1 + cost(of: own), overlapCost: 1 + cost(of: own))
        var (literals, templates, literalCost) = ([Edge](), [Edge](), 0)
        for (level, below) in children.sorted(by: { $0.key.lexicographicallyPrecedes($1.key) }) {
            let child = addNode(below, offset: offset + level.count + 1, depth: depth + 1)
            let start = rows[Int(below[0])].text.lowerBound + offset
            var edge = Edge(text: start..<start + level.count, child: child.node)
            for byte in level where byte <= FilterPattern.tenantMark { edge.marks |= 1 << byte }
            var fallbackCost = 0
            if level == [UInt8(ascii: "+")] {
                node.plus = child.node
                tree.cost += child.cost
            } else if edge.marks == 0 {
                literals.append(edge)
                literalCost = max(literalCost, child.cost)
            } else {
                let fallback = firstDenials(among: below)
                (edge.fallback, fallbackCost) = (addList(fallback), cost(of: fallback))
                templates.append(edge)
                tree.cost += max(child.cost, fallbackCost)
            }
            tree.overlapCost += max(child.overlapCost, fallbackCost)
        }
        tree.cost += literalCost + Int.bitWidth - literals.count.leadingZeroBitCount
        (node.literals, node.templates) = (addEdges(literals), addEdges(templates))
        tree.node = Int32(nodes.count)
        nodes.append(node)
        return tree
    }

    private func firstDenials(among members: [Int32]) -> [Int32] {
        var kinds: Set<[UInt8]> = []
        return members.filter {
            let row = rows[Int($0)]
            return !row.isAllowing && kinds.insert([row.qosMask, row.publishKinds]).inserted
        }
    }

    private func cost(of members: [Int32]) -> Int {
        members.reduce(0) { sum, member in
            let text = bytes[rows[Int(member)].text]
            let marks = text.count { $0 <= FilterPattern.tenantMark }
            return sum + Self.rowCost + text.count / 32 + 4 * max(marks - 1, 0)
        }
    }

    private mutating func addList(_ members: [Int32]) -> Range<Int32> {
        lists += members
        return Int32(lists.count - members.count)..<Int32(lists.count)
    }

    private mutating func addEdges(_ added: [Edge]) -> Range<Int32> {
        edges += added
        return Int32(edges.count - added.count)..<Int32(edges.count)
    }

    // MARK: Searching

    /// Returns the lowest row below `limit` that passes `test`, or else `limit`. `test` may pass
    /// only patterns that match or cover `subject`, or with `isOverlap` those that overlap it.
    func first(
        in tree: Tree, _ subject: UnsafeRawBufferPointer, isOverlap: Bool, below limit: Int32,
        _ client: borrowing AccessIdentity, _ test: (Row) -> Bool
    ) -> Int32 {
        var search = Search(subject: subject, isOverlap: isOverlap, best: limit)
        visit(tree.node, at: 0, &search, client, test)
        return search.best
    }

    /// `offset` is where the subject's next level begins, and beyond its end if it has none left.
    private func visit(
        _ index: Int32, at offset: Int, _ search: inout Search, _ client: borrowing AccessIdentity,
        _ test: (Row) -> Bool
    ) {
        guard index >= 0, nodes[Int(index)].first < search.best else { return }
        let node = nodes[Int(index)]
        testRows(node.rows, &search, test)
        let subject = search.subject
        for position in node.templates {
            let edge = edges[Int(position)]
            if edge.marks & ~client.safe != 0 {
                testRows(edge.fallback, &search, test)
            } else if offset <= subject.count {
                let next = Self.skip(levelCount(of: edge, client), in: subject, from: offset)
                visit(edge.child, at: next, &search, client, test)
            }
        }
        guard offset <= subject.count, node.plus >= 0 || !node.literals.isEmpty else { return }
        let next = Self.skip(1, in: subject, from: offset)
        visit(node.plus, at: next, &search, client, test)
        let isWildcard =
            next == offset || next == offset + 2 && subject[offset] == UInt8(ascii: "+")
        if !isWildcard {
            let child = literal(subject[offset..<next - 1], among: node.literals)
            visit(child, at: next, &search, client, test)
        } else if search.isOverlap {
            for edge in node.literals {
                visit(edges[Int(edge)].child, at: next, &search, client, test)
            }
        }
    }

    private func testRows(_ positions: Range<Int32>, _ search: inout Search, _ test: (Row) -> Bool)
    {
        for position in positions {
            let row = lists[Int(position)]
            guard row < search.best else { return }
            if test(rows[Int(row)]) { search.best = row }
        }
    }

    /// The offset after `count` levels. A `#` stands for any number of levels, so it is not passed.
    private static func skip(_ count: Int, in subject: UnsafeRawBufferPointer, from start: Int)
        -> Int
    {
        var offset = start
        for _ in 0..<count {
            if offset > subject.count { break }
            if offset == subject.count - 1, subject[offset] == UInt8(ascii: "#") { break }
            offset = (subject[offset...].firstIndex(of: slash) ?? subject.count) + 1
        }
        return offset
    }

    /// The levels of a template for this client. mosquitto's format substitutes names with slashes.
    private func levelCount(of edge: Edge, _ client: borrowing AccessIdentity) -> Int {
        var count = 1
        guard client.mayHaveSlashes else { return count }
        for byte in bytes[edge.text] where byte <= FilterPattern.tenantMark {
            count += client.bytes(byte).count { $0 == Self.slash }
        }
        return count
    }

    /// The child for a level, or -1.
    private func literal(_ level: Slice<UnsafeRawBufferPointer>, among range: Range<Int32>) -> Int32
    {
        let literals = Int(range.lowerBound)..<Int(range.upperBound)
        return bytes.withUnsafeBytes { bytes in
            let index = literals.partitionPoint {
                !bytes[edges[$0].text].lexicographicallyPrecedes(level)
            }
            guard index < literals.upperBound, bytes[edges[index].text].elementsEqual(level) else {
                return -1
            }
            return edges[index].child
        }
    }
}
