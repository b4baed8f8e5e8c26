/// A topic or filter in which `%c` stands for a client's ID, `%u` for its user, and `%%` for `%`.
package struct ClientTopicTemplate: Sendable {
    private let text: [UInt8]

    package init(_ text: some StringProtocol) { self.text = Array(text.utf8) }

    /// Returns nil for an unknown placeholder, or a value that would change the topic's structure.
    package func expand(clientID: [UInt8], user: [UInt8]) -> [UInt8]? {
        let percent = UInt8(ascii: "%")
        var rest = text[...]
        var result: [UInt8] = []
        while let byte = rest.popFirst() {
            let name = byte == percent ? rest.popFirst() : percent
            guard name != percent else {
                result.append(byte)
                continue
            }
            let value = name == UInt8(ascii: "c") ? clientID : name == UInt8(ascii: "u") ? user : []
            guard Self.isUsable(value), !result.isEmpty || value[0] != UInt8(ascii: "$")
            else { return nil }
            result += value
        }
        return result
    }

    /// For a template that ends in a slash: the first levels of `topic`, if some client could have
    /// them as its result. A level with a placeholder stands for any level.
    func prefix(of topic: [UInt8]) -> [UInt8]? {
        let slash = UInt8(ascii: "/")
        let patterns = text.split(separator: slash, omittingEmptySubsequences: false).dropLast()
        let levels = topic.split(
            separator: slash, maxSplits: patterns.count, omittingEmptySubsequences: false)
        guard levels.count > patterns.count, topic.first != UInt8(ascii: "$") else { return nil }
        for (pattern, level) in zip(patterns, levels) {
            // Only a level without placeholders can be expanded without names.
            let literal = Self(String(decoding: pattern, as: UTF8.self)).expand(
                clientID: [], user: [])
            let fits = literal.map { $0[...] == level } ?? Self.isUsable(level)
            guard fits else { return nil }
        }
        return Array(topic.dropLast(levels[patterns.count].count))
    }

    private static func isUsable(_ value: some Collection<UInt8>) -> Bool {
        !value.isEmpty && !value.contains(where: "/+#\0".utf8.contains)
    }

    /// The result for an ordinary client. Nil also for EMQX's placeholders, which would be literal.
    var sample: [UInt8]? {
        text.firstRange(of: "${".utf8) == nil ? expand(clientID: [0x63], user: [0x75]) : nil
    }
}
