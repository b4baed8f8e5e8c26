import APIModel
import JSONCoding

/// A response of a node, read through the fields of its type in `APIModel`.
///
/// The compiler checks each name and type, but nothing is decoded in advance, because the node may
/// run another release. A field that it omits or sends in another form is nil, and `json` keeps the
/// fields that only a later release knows.
@dynamicMemberLookup
struct JSONView<Body> {
    /// A column's heading, and the field that it shows.
    typealias Columns = KeyValuePairs<String, PartialKeyPath<Body>>

    let json: JSONValue
}

extension JSONView where Body: NamedMembers {
    /// A field as the node has sent it.
    subscript(field: PartialKeyPath<Body>) -> JSONValue? { json[field.memberName] }

    subscript<Value: JSONReadable>(dynamicMember field: KeyPath<Body, Value>) -> Value.Read? {
        self[field].flatMap(Value.read)
    }

    subscript<Part: ResponseBody>(dynamicMember field: KeyPath<Body, Part?>) -> JSONView<Part>? {
        self[field]?.view(Part.self)
    }

    subscript<Part: ResponseBody>(dynamicMember field: KeyPath<Body, Part>) -> JSONView<Part>? {
        self[field]?.view(Part.self)
    }

    subscript<Part>(dynamicMember field: KeyPath<Body, Inline<Part>>) -> JSONView<Part> {
        json.view(Part.self)
    }

    subscript<Item: ResponseBody>(dynamicMember field: KeyPath<Body, [Item]>) -> [JSONView<Item>]? {
        try? list(field)
    }

    subscript<Item: ResponseBody>(dynamicMember field: KeyPath<Body, [Item]?>) -> [JSONView<Item>]?
    {
        self[field]?.list?.map { $0.view(Item.self) }
    }

    /// Returns a list that the response must contain.
    func list<Item>(_ field: KeyPath<Body, [Item]>) throws(CtlError) -> [JSONView<Item>] {
        try json.items(field.memberName).map { $0.view(Item.self) }
    }

    func cell(_ field: PartialKeyPath<Body>) -> String { json.cell(field.memberName) }

    func cells(_ fields: PartialKeyPath<Body>...) -> [String] { fields.map(cell) }

    /// Formats the members as one row each, including those that this release does not know.
    func details(without omitted: PartialKeyPath<Body>...) -> String {
        json.details(without: Set(omitted.map(\.memberName)))
    }

    /// Whether this response and an earlier one agree in these fields.
    func agrees(with earlier: Self?, in fields: PartialKeyPath<Body>...) -> Bool {
        earlier != nil && fields.allSatisfy { self[$0] == earlier?[$0] }
    }

    /// This response with one field replaced or added. Nil removes the field.
    func setting(_ field: PartialKeyPath<Body>, to value: JSONValue?) -> Self {
        Self(json: json.setting(field.memberName, to: value))
    }
}

extension JSONValue {
    func view<Body>(_ type: Body.Type) -> JSONView<Body> { JSONView(json: self) }

    /// The items of a list or a page.
    func items<Item: ResponseBody>(of type: Item.Type) throws(CtlError) -> [JSONView<Item>] {
        try view(Page<Item>.self).list(\.items)
    }

    /// The body of a request, with those fields that have a value. The node checks the values, so
    /// that its errors are the same for all clients.
    static func body<Body: NamedMembers>(
        _ type: Body.Type, _ fields: KeyValuePairs<PartialKeyPath<Body>, JSONValue?>
    ) -> JSONValue {
        .object(
            fields.compactMap { field, value in value.map { JSONMember(field.memberName, $0) } })
    }
}
