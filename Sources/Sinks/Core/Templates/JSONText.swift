import Base
import Policy

/// Composes JSON from values that are JSON already. Not for the message path.
enum JSONText {
    /// A member without a value is omitted.
    typealias Member = (name: String, json: String?)

    static func object(_ members: [Member]) -> String {
        var writer = JSONObjectWriter()
        for case (let name, let json?) in members { writer.add(name, json: json.utf8) }
        return writer.text
    }

    static func array(_ items: [String]) -> String { "[" + items.joined(separator: ",") + "]" }

    /// A string, or a member whose name ends in `Base64` if the bytes are not text.
    static func member(_ name: String, _ bytes: [UInt8]?) -> Member {
        guard let bytes else { return (name, "null") }
        return bytes.withUnsafeBytes(\.isText)
            ? (name, String(lossy: bytes).quotedForJSON)
            : (name + "Base64", String(lossy: Base64.encode(bytes)).quotedForJSON)
    }
}
