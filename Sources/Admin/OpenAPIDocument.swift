import Base
import CResources

/// The OpenAPI document, merged from the fragments in `Resources/OpenAPI`.
///
/// A fragment has the shape of the whole document, and usually only `tags`, `paths` and
/// `components`. It need not describe what follows from the route: every operation gets `x-role`,
/// `x-scope` and the error responses that the server itself can send.
enum OpenAPIDocument {
    static let bytes: [UInt8] = {
        let resource = apus_openapi_fragments()
        var document: JSONValue = [:]
        for fragment in UnsafeBufferPointer(start: resource.bytes, count: resource.count)
            .split(separator: 0)
        {
            let value = try? JSONReader.decode(Array(fragment))
            invariant(value != nil, "an OpenAPI fragment is not valid JSON")
            document = merged(document, value ?? [:])
        }
        for route in RouteTable.routes where !route.isOpen {
            let method = route.method.lowercased()
            guard let operation = document["paths"]?[route.path]?[method] else { continue }
            let common = commonParts(of: route, hasBody: operation["requestBody"] != nil)
            document = merged(document, ["paths": [route.path: [method: common]]])
        }
        return document.encoded
    }()

    private static func commonParts(of route: Route, hasBody: Bool) -> JSONValue {
        var errors = ["400": "BadRequest", "401": "Unauthorized", "403": "Forbidden"]
        errors["503"] = "Unavailable"
        if hasBody { (errors["413"], errors["415"]) = ("TooLarge", "UnsupportedMediaType") }
        let responses = errors.sorted { $0.key < $1.key }.map {
            JSONMember($0.key, ["$ref": .text("#/components/responses/\($0.value)")])
        }
        return [
            "x-role": .text(route.role.rawValue), "x-scope": .text(route.scope.rawValue),
            "responses": .object(responses),
        ]
    }

    /// Merges objects by member and joins lists. Of two other values, the first is kept. A
    /// reference is never merged with another object.
    private static func merged(_ first: JSONValue, _ second: JSONValue) -> JSONValue {
        if let items = first.list, let more = second.list {
            return .list(items + more.filter { !items.contains($0) })
        }
        guard var members = first.members, let more = second.members, second["$ref"] == nil else {
            return first
        }
        for member in more {
            if let index = members.firstIndex(where: { $0.name == member.name }) {
                members[index].value = merged(members[index].value, member.value)
            } else {
                members.append(member)
            }
        }
        return .object(members)
    }
}
