/// A node as a request names it: by its ID or by its `node.name`. A name is never a number.
package enum NodeReference: Decodable, Equatable, Sendable, CustomStringConvertible {
    case id(UInt64)
    case name(String)

    package init(_ text: String) { self = UInt64(text).map(Self.id) ?? .name(text) }

    package init(from decoder: any Decoder) throws {
        let value = try decoder.singleValueContainer()
        if let id = try? value.decode(UInt64.self) {
            self = .id(id)
        } else {
            self.init(try value.decode(String.self))
        }
    }

    package var description: String {
        switch self {
        case .id(let id): String(id)
        case .name(let name): name
        }
    }
}
