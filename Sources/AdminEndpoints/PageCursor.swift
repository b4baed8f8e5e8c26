import Admin
import Base

/// The position at which a paginated list continues. API clients see it as opaque text.
///
/// ```
///   0 | rest                 a list that is read from the ranges
///   1 | node u64 | rest      the connected sessions of a node
/// ```
struct PageCursor {
    /// The node whose connected sessions are listed, or nil if the list is read from the ranges.
    var node: NodeID?
    var inner: [UInt8] = []

    init(node: NodeID? = nil, inner: [UInt8]) {
        self.node = node
        self.inner = inner
    }

    /// The cursor for a list that is read from the ranges, or nil if no page follows.
    init?(next inner: [UInt8]) {
        guard !inner.isEmpty else { return nil }
        self.init(inner: inner)
    }

    init(_ text: String?) throws(Problem) {
        guard let text, !text.isEmpty else { return }
        let standard = text.utf8.map { byte -> UInt8 in
            byte == UInt8(ascii: "-")
                ? UInt8(ascii: "+") : byte == UInt8(ascii: "_") ? UInt8(ascii: "/") : byte
        }
        let padding = [UInt8](repeating: UInt8(ascii: "="), count: (4 - standard.count % 4) % 4)
        guard let bytes = Base64.decode(standard + padding), let kind = bytes.first else {
            throw .cursorInvalid
        }
        if kind == 0 {
            inner = Array(bytes[1...])
        } else {
            guard kind == 1, bytes.count >= 9 else { throw .cursorInvalid }
            node = NodeID(bytes[1..<9].reduce(0) { $0 << 8 | UInt64($1) })
            inner = Array(bytes[9...])
        }
    }

    var text: String {
        var writer = ByteWriter(capacity: 16 + inner.count)
        writer.append(node == nil ? 0 : 1)
        if let node { writer.append(bigEndian: node.rawValue) }
        writer.append(inner)
        let text = Base64.encode(writer.array).filter { $0 != UInt8(ascii: "=") }
        return String(
            decoding: text.map { byte -> UInt8 in
                byte == UInt8(ascii: "+")
                    ? UInt8(ascii: "-") : byte == UInt8(ascii: "/") ? UInt8(ascii: "_") : byte
            }, as: UTF8.self)
    }
}

extension Problem {
    static var cursorInvalid: Problem {
        .badRequest("cursorInvalid", "'cursor' is not valid; use the cursor from the previous page")
    }
}
