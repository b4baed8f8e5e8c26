import Admin
import JSONCoding
import Testing

@Suite("What generators of clients need from the OpenAPI document")
struct GeneratedClientTests {
    /// The classes that openapi-generator puts beside those of the schemas.
    private static let namesOfGenerators: Set<String> = [
        "Configuration", "ApiClient", "APIClient", "ApiException", "ApiResponse", "APIResponse",
        "JSON", "Pair", "ServerConfiguration", "ServerVariable",
    ]

    private let document: JSONValue

    init() throws { document = try JSONReader.decode(AdminServer.openAPI) }

    /// The paths of the objects in the document for which `isWanted` holds.
    private func places(where isWanted: (JSONValue) -> Bool) -> [String] {
        func search(_ value: JSONValue, at path: String, hasKeywords: Bool) -> [String] {
            let inItems = (value.list ?? []).flatMap { search($0, at: path, hasKeywords: true) }
            let inMembers = (value.members ?? []).flatMap { member in
                // The members of `properties` are named after fields, such as `default` or `type`.
                let listsFields = hasKeywords && member.name == "properties"
                return search(member.value, at: "\(path)/\(member.name)", hasKeywords: !listsFields)
            }
            return (hasKeywords && isWanted(value) ? [path] : []) + inItems + inMembers
        }
        return search(document, at: "#", hasKeywords: true)
    }

    private func types(of schema: JSONValue) -> Set<String> {
        Set((schema["type"]?.list ?? [schema["type"] ?? .null]).compactMap(\.text))
    }

    @Test("no schema has a default, which a client would send even where it does not apply")
    func defaults() {
        #expect(places { $0["default"] != nil } == [], "name the default in the description")
    }

    @Test("every integer has 64 bits")
    func integers() {
        let integers = places { types(of: $0).contains("integer") }
        #expect(!integers.isEmpty)
        #expect(places { types(of: $0).contains("integer") && $0["format"] != "int64" } == [])
    }

    @Test("only scalar types are combined in a list of types")
    func unions() {
        let mixed = places { schema in
            let types = types(of: schema).subtracting(["null"])
            return types.count > 1 && !types.isDisjoint(with: ["array", "object"])
        }
        #expect(mixed == [], "describe only the array or the object")
    }

    @Test("an array has no alternative but null")
    func alternatives() {
        let mixed = places { schema in
            let choices = (schema["oneOf"] ?? schema["anyOf"])?.list ?? []
            let others = choices.filter { $0["type"] != "null" }
            return others.count > 1 && others.contains { types(of: $0).contains("array") }
        }
        #expect(mixed == [], "describe only the array")
    }

    @Test("no schema has the name of a class that generated clients define themselves")
    func names() throws {
        let names = try #require(document["components"]?["schemas"]?.members).map(\.name)
        #expect(Self.namesOfGenerators.intersection(names) == [], "give the schema a `name`")
    }
}
