import APIModel
import JSONCoding
@_spi(Reflection) import Swift

/// Derives JSON schemas from the stored properties of the types in `APIModel`, with their notes.
///
/// It reads the types' metadata. A recording `Decoder` would need every response to be `Decodable`,
/// and that code would be in the broker.
struct SchemaCatalog {
    private let notes: JSONValue
    /// The schemas of the top-level types, by their names in the document.
    private(set) var components: [String: JSONValue] = [:]
    /// The types whose stored properties it has read.
    private(set) var objects: [Any.Type] = []
    private var usedNotes: Set<String> = []
    private var unknownProperties: Set<String> = []

    init(notes: JSONValue) { self.notes = notes }

    /// The notes about types and properties that do not exist.
    var strayNotes: [String] {
        (notes.members ?? []).map(\.name).filter { !usedNotes.contains($0) } + unknownProperties
    }

    mutating func schema(of type: Any.Type, _ note: JSONValue = [:]) -> JSONValue {
        if note["type"] != nil { return note }
        if let optional = type as? any OptionalType.Type { return schema(of: optional.part, note) }
        if let scalar = Self.scalar(type) { return scalar.overlaid(with: note) }
        if let list = type as? any ListType.Type {
            let items = schema(of: list.part, note["items"] ?? [:])
            return note.overlaid(with: ["type": "array", "items": items])
        }
        if let map = type as? any MapType.Type { return schema(ofMapTo: map.part, note) }
        if Self.isNested(type) { return object(of: type, note) }
        let key = Self.name(of: type)
        guard Self.isStruct(type) || notes[key] != nil else { return note }
        let name = notes[key]?["name"]?.text ?? key
        let component = object(ofNoted: type)
        components[name] = component
        return note.overlaid(with: .reference("schemas", name))
    }

    private mutating func schema(ofMapTo type: Any.Type, _ note: JSONValue) -> JSONValue {
        let values = schema(of: type, note["additionalProperties"] ?? [:])
        guard let keys = note["keys"]?.list else {
            return note.setting("type", "object").setting(
                "additionalProperties", values == [:] ? nil : values)
        }
        let properties = keys.compactMap(\.text).map { JSONMember($0, values) }
        return Self.object(properties, required: keys).overlaid(with: note.without("keys"))
    }

    private mutating func object(ofNoted type: Any.Type) -> JSONValue {
        let key = Self.name(of: type)
        usedNotes.insert(key)
        let note = notes[key]?.without("name") ?? [:]
        return note["type"] != nil ? note : object(of: type, note)
    }

    private mutating func object(of type: Any.Type, _ note: JSONValue) -> JSONValue {
        objects.append(type)
        var (properties, required) = ([JSONMember](), [JSONValue]())
        var unused = Set(note["properties"]?.members?.map(\.name) ?? [])
        func add(_ name: String, isRequired: Bool, _ schema: (JSONValue) -> JSONValue) {
            unused.remove(name)
            let own = note["properties"]?[name] ?? [:]
            guard own["hidden"] == nil else { return }
            if own["required"]?.flag ?? isRequired { required.append(.text(name)) }
            properties.append(
                JSONMember(
                    name, schema(own["required"]?.flag == nil ? own : own.without("required"))))
        }
        for (name, field) in Self.fields(of: type) {
            let wrapped = (field as? any OptionalType.Type)?.part
            guard let inline = (wrapped ?? field) as? any InlineType.Type else {
                add(name, isRequired: wrapped == nil) { schema(of: field, $0) }
                continue
            }
            // An inline page has the name of its enclosing page, but not its notes.
            let isGeneric = "\(inline.part)".hasSuffix(">")
            let part = isGeneric ? object(of: inline.part, [:]) : object(ofNoted: inline.part)
            for member in part["properties"]?.members ?? [] {
                let isRequired = part["required"]?.list?.contains(.text(member.name)) == true
                add(member.name, isRequired: isRequired && wrapped == nil, member.value.overlaid)
            }
        }
        unknownProperties.formUnion(unused.map { "\(type).\($0)" })
        return Self.object(properties, required: required).overlaid(
            with: note.without("properties"))
    }

    private static func object(_ properties: [JSONMember], required: [JSONValue]) -> JSONValue {
        .fields([
            "type": "object", "properties": .object(properties),
            "additionalProperties": .flag(false),
            "required": required.isEmpty ? nil : .list(required),
        ])
    }

    // MARK: Reflection

    private static func scalar(_ type: Any.Type) -> JSONValue? {
        if type == String.self { return ["type": "string"] }
        if type == Bool.self { return ["type": "boolean"] }
        if type == Double.self { return ["type": "number"] }
        if type is any BinaryInteger.Type { return ["type": "integer"] }
        guard let choice = type as? any (CaseIterable & RawRepresentable).Type else { return nil }
        return ["type": "string", "enum": cases(of: choice)]
    }

    private static func cases<Choice: CaseIterable & RawRepresentable>(of type: Choice.Type)
        -> JSONValue
    {
        .list(Choice.allCases.map { .text("\($0.rawValue)") })
    }

    /// This type and all that its fields hold, including those that the document hides.
    static func types(in type: Any.Type) -> [Any.Type] {
        if let container = type as? any ContainerType.Type { return types(in: container.part) }
        guard isStruct(type), String(reflecting: type).hasPrefix("APIModel.") else { return [] }
        return [type] + fields(of: type).flatMap { types(in: $0.type) }
    }

    /// The key path and the name of each member, with those of inline parts.
    static func members(of type: Any.Type) -> [(path: String, name: String)] {
        fields(of: type).flatMap { name, field in
            let inner = (field as? any InlineType.Type).map { members(of: $0.part) } ?? []
            return [(name, name)] + inner.map { ("\(name).fields.\($0.path)", $0.name) }
        }
    }

    private static func fields(of type: Any.Type) -> [(name: String, type: Any.Type)] {
        var fields: [(name: String, type: Any.Type)] = []
        _forEachField(of: type) { name, _, type, _ in
            fields.append((String(cString: name), type))
            return true
        }
        return fields
    }

    /// In Swift's ABI, the metadata of a type begins with its kind, which is 0x200 for a struct.
    private static func isStruct(_ type: Any.Type) -> Bool {
        unsafeBitCast(type, to: UnsafePointer<Int>.self).pointee == 0x200
    }

    private static func isNested(_ type: Any.Type) -> Bool {
        String(reflecting: type).prefix { $0 != "<" }.count { $0 == "." } > 1
    }

    /// `BanBody` has the name `Ban`, and `Page<BanBody>` has the name `BanPage`.
    private static func name(of type: Any.Type) -> String {
        "\(type)".split { "<>".contains($0) }.reversed().map {
            $0.replacing(/Body$|^(Cluster|Item)(?=Page$|List$)/, with: "")
        }.joined()
    }
}

/// A generic type that holds values of one other type.
private protocol ContainerType {
    static var part: Any.Type { get }
}

private protocol OptionalType: ContainerType {}
private protocol ListType: ContainerType {}
private protocol MapType: ContainerType {}
private protocol InlineType: ContainerType {}

extension Optional: OptionalType {
    fileprivate static var part: Any.Type { Wrapped.self }
}

extension Array: ListType {
    fileprivate static var part: Any.Type { Element.self }
}

extension Dictionary: MapType {
    fileprivate static var part: Any.Type { Value.self }
}

extension Inline: InlineType {
    fileprivate static var part: Any.Type { Fields.self }
}
