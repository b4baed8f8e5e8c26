import Base
import Policy

/// A value from a message or a definition. It shares the bytes that it was found in.
struct FieldValue: Sendable {
    /// JSON's types, and bytes of any kind.
    enum Kind {
        case text, number, flag, null, object, array, opaque
    }

    static let null = FieldValue(.null, Array("null".utf8))
    static let yes = FieldValue(.flag, Array("true".utf8))
    static let no = FieldValue(.flag, Array("false".utf8))

    let kind: Kind
    /// UTF-8 without quotes and escapes for `text`, and valid JSON for JSON's other types.
    let bytes: ArraySlice<UInt8>

    init(_ kind: Kind, _ bytes: ArraySlice<UInt8>) {
        self.kind = kind
        self.bytes = bytes
    }

    init(_ kind: Kind, _ bytes: [UInt8]) { self.init(kind, bytes[...]) }

    /// Parses a whole document, which may begin with a byte order mark.
    init?(json: ArraySlice<UInt8>) {
        let document = FieldValue(
            .opaque, json.starts(with: "\u{FEFF}".utf8) ? json.dropFirst(3) : json)
        let range: Range<Int>? = document.bytes.withUnsafeBytes { bytes in
            var scanner = JSONScanner(bytes)
            let range = scanner.value()
            return scanner.isAtEnd && bytes.isText ? range : nil
        }
        guard let range else { return nil }
        self = document.value(at: range)
    }

    var string: String { String(lossy: bytes) }

    /// Whether the value is a number, or a text that spells one.
    var isNumeric: Bool {
        bytes.withUnsafeBytes { bytes in
            var scanner = JSONScanner(bytes)
            return scanner.number() && scanner.isAtEnd
        }
    }

    /// The members of an object, or the items of an array with empty names.
    var children: [(name: String, value: FieldValue)] {
        var all: [(name: String, value: FieldValue)] = []
        forEachChild { all.append(($0.isEmpty ? "" : value(at: $0).string, value(at: $1))) }
        return all
    }

    var childCount: Int {
        var count = 0
        forEachChild { _, _ in count += 1 }
        return count
    }

    /// A payload as the JSON value that it holds. Any other value is itself.
    var parsed: FieldValue? { kind == .opaque ? FieldValue(json: bytes) : self }

    /// The value as JSON without white space.
    var compact: String {
        switch kind {
        case .text, .opaque: string.quotedForJSON
        case .number, .flag, .null: string
        case .array: JSONText.array(children.map(\.value.compact))
        case .object: JSONText.object(children.map { ($0.name, $0.value.compact) })
        }
    }

    /// Of two members with one name the last counts, as it does in most destinations.
    func member(_ wanted: [UInt8]) -> FieldValue? {
        guard kind == .object else { return nil }
        var found: Range<Int>?
        forEachChild { name, range in
            guard name.count >= wanted.count + 2 else { return }
            if value(at: name).bytes.elementsEqual(wanted) { found = range }
        }
        return found.map(value(at:))
    }

    func item(_ wanted: Int) -> FieldValue? {
        guard kind == .array else { return nil }
        var found: Range<Int>?
        var index = 0
        forEachChild { _, range in
            if index == wanted { found = range }
            index += 1
        }
        return found.map(value(at:))
    }

    private func forEachChild(_ visit: (Range<Int>, Range<Int>) -> Void) {
        guard kind == .object || kind == .array else { return }
        bytes.withUnsafeBytes { bytes in
            var scanner = JSONScanner(bytes)
            _ = scanner.children(visit)
        }
    }

    private func value(at range: Range<Int>) -> FieldValue {
        let json = bytes.dropFirst(range.lowerBound).prefix(range.count)
        switch json[json.startIndex].scalar {
        case "{": return FieldValue(.object, json)
        case "[": return FieldValue(.array, json)
        case "t", "f": return FieldValue(.flag, json)
        case "n": return FieldValue(.null, json)
        case "\"":
            let inside = json.dropFirst().dropLast()
            guard inside.contains(UInt8(ascii: "\\")) else { return FieldValue(.text, inside) }
            return inside.withUnsafeBytes { bytes in
                var scanner = JSONScanner(bytes)
                return FieldValue(.text, scanner.unescaped())
            }
        default: return FieldValue(.number, json)
        }
    }
}
