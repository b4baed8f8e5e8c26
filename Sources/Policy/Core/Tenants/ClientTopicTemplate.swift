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
            guard !value.isEmpty, !value.contains(where: "/+#\0".utf8.contains),
                !result.isEmpty || value[0] != UInt8(ascii: "$")
            else { return nil }
            result += value
        }
        return result
    }

    /// The result for an ordinary client. Nil also for EMQX's placeholders, which would be literal.
    var sample: [UInt8]? {
        text.firstRange(of: "${".utf8) == nil ? expand(clientID: [0x63], user: [0x75]) : nil
    }
}
