/// A string with its owner. Unlike `String`, it is compared byte by byte, as the MQTT specification
/// requires.
struct Name: Hashable {
    /// The number of the tenant, or of a trie node.
    let owner: Int
    let text: String

    static func == (left: Name, right: Name) -> Bool {
        left.owner == right.owner && left.text == right.text
            && left.text.utf8.elementsEqual(right.text.utf8)
    }
}

/// Interns names as small integers, in order of first appearance.
struct NameTable {
    private var numbers: [Name: Int] = [:]
    private(set) var names: [Name] = []

    mutating func number(_ text: String, of owner: Int = 0) -> Int {
        let name = Name(owner: owner, text: text)
        if let number = numbers[name] { return number }
        numbers[name] = names.count
        names.append(name)
        return names.count - 1
    }

    subscript(number: Int) -> String { names[number].text }
}

/// Topics and filters of all tenants, and which filters match which topic.
///
/// Filters are stored in a trie whose root has one child per tenant. A topic's matches are cached
/// until the next new filter. A shared filter is distinct from the plain filter that it contains.
struct TopicTable {
    private(set) var topics = NameTable()
    private(set) var filters = NameTable()
    /// Whether each filter is a shared filter.
    private var shared: [Bool] = []
    private var children: [Name: Int] = [:]
    /// For each trie node, the filters that end there.
    private var ends: [[Int]] = [[]]
    private var matches: [(filters: [Int], known: Int)] = []

    mutating func topic(_ text: String, of tenant: Int) -> Int {
        let topic = topics.number(text, of: tenant)
        if topic == matches.count { matches.append(([], 0)) }
        return topic
    }

    mutating func filter(_ text: String, of tenant: Int) -> Int {
        let known = filters.names.count
        let filter = filters.number(text, of: tenant)
        guard filter == known else { return filter }
        let inner = Self.inner(text)
        shared.append(inner.utf8.count != text.utf8.count)
        var node = child(of: 0, "\(tenant)")
        for level in Self.levels(inner) { node = child(of: node, String(level)) }
        ends[node].append(filter)
        return filter
    }

    func isShared(_ filter: Int) -> Bool { shared[filter] }

    /// The filters that match a topic, including shared filters.
    mutating func filters(matching topic: Int) -> [Int] {
        if matches[topic].known == filters.names.count { return matches[topic].filters }
        let name = topics.names[topic]
        var found: [Int] = []
        if let root = children[Name(owner: 0, text: "\(name.owner)")] {
            let levels = Self.levels(name.text[...]).map(String.init)
            collect(levels[...], from: root, wild: !name.text.hasPrefix("$"), into: &found)
        }
        matches[topic] = (found.sorted(), filters.names.count)
        return matches[topic].filters
    }

    private func collect(
        _ levels: ArraySlice<String>, from node: Int, wild: Bool, into found: inout [Int]
    ) {
        if wild, let rest = children[Name(owner: node, text: "#")] { found += ends[rest] }
        guard let level = levels.first else { return found += ends[node] }
        if wild, let any = children[Name(owner: node, text: "+")] {
            collect(levels.dropFirst(), from: any, wild: true, into: &found)
        }
        if let next = children[Name(owner: node, text: level)] {
            collect(levels.dropFirst(), from: next, wild: true, into: &found)
        }
    }

    private mutating func child(of node: Int, _ level: String) -> Int {
        let name = Name(owner: node, text: level)
        if let child = children[name] { return child }
        children[name] = ends.count
        ends.append([])
        return ends.count - 1
    }

    /// Whether one filter matches one topic, without the table.
    static func matches(_ filter: String, _ topic: String) -> Bool {
        var table = TopicTable()
        _ = table.filter(filter, of: 0)
        return !table.filters(matching: table.topic(topic, of: 0)).isEmpty
    }

    private static func levels(_ text: Substring) -> [Substring] {
        text.split(separator: "/", omittingEmptySubsequences: false)
    }

    /// The filter without its `$share/group/` or `$oshare/group/` prefix.
    private static func inner(_ filter: String) -> Substring {
        guard filter.hasPrefix("$share/") || filter.hasPrefix("$oshare/") else {
            return filter[...]
        }
        return filter.split(separator: "/", maxSplits: 2, omittingEmptySubsequences: false)
            .last ?? filter[...]
    }
}
