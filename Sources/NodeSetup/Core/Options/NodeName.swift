/// The rules for the name by which operators know a node (`node.name`). Names need not be unique.
package enum NodeName {
    private static let bytesMax = 63

    /// A name cannot be mistaken for a node ID, an address, a list, or the `self` of `apus ctl`.
    package static func isValid(_ text: String) -> Bool {
        text.utf8.count <= bytesMax && text.utf8.allSatisfy(isAllowed) && text != "self"
            && text.utf8.first.map(isAlphanumeric) == true && !text.utf8.allSatisfy(isDigit)
    }

    /// The default name, which is the host's name if that is valid.
    package static func derived(fromHost host: String) -> String {
        let bytes = host.utf8.map { isAllowed($0) ? $0 : UInt8(ascii: "-") }
        let name = String(decoding: bytes.prefix(bytesMax), as: UTF8.self)
        if isValid(name) { return name }
        return name.isEmpty ? "host" : String(("host-" + name).prefix(bytesMax))
    }

    private static func isAllowed(_ byte: UInt8) -> Bool {
        isAlphanumeric(byte) || "-_.".utf8.contains(byte)
    }

    private static func isAlphanumeric(_ byte: UInt8) -> Bool {
        isDigit(byte) || (UInt8(ascii: "a")...UInt8(ascii: "z")).contains(byte | 0x20)
    }

    private static func isDigit(_ byte: UInt8) -> Bool {
        (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(byte)
    }
}
