/// A user name, client ID, claim or topic that is compared, hashed and ordered by its UTF-8 bytes.
///
/// `String` treats canonically equivalent text as equal, such as `K` and U+212A KELVIN SIGN. MQTT
/// and JWT do not. Keep a name in this type wherever it is compared or is a key: it cannot be
/// compared with a `String`, and has no operations on characters.
package struct ExactName: Hashable, Comparable, Sendable {
    /// The name for output. Do not compare it.
    package let text: String

    package init(_ text: String) { self.text = text }

    package var utf8: String.UTF8View { text.utf8 }
    package var isEmpty: Bool { text.isEmpty }

    package func hasPrefix(_ prefix: ExactName) -> Bool { utf8.starts(with: prefix.utf8) }

    package static func == (left: Self, right: Self) -> Bool {
        left.utf8.count == right.utf8.count && left.utf8.elementsEqual(right.utf8)
    }

    package static func < (left: Self, right: Self) -> Bool {
        left.utf8.lexicographicallyPrecedes(right.utf8)
    }

    package func hash(into hasher: inout Hasher) {
        var text = text
        text.withUTF8 { hasher.combine(bytes: UnsafeRawBufferPointer($0)) }
        // No UTF-8 text has this byte, so it separates the names of a compound key.
        hasher.combine(0xFF as UInt8)
    }
}

extension ExactName: ExpressibleByStringLiteral, CustomStringConvertible {
    package init(stringLiteral text: String) { self.text = text }

    package var description: String { text }
}
