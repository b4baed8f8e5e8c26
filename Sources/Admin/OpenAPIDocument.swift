import Base
import CResources
import JSONCoding

/// The OpenAPI document, merged from the fragments in `Resources/OpenAPI`.
///
/// A fragment has the shape of the whole document, and usually only `tags`, `paths` and
/// `components`. It need not describe what follows from the route: every operation gets `x-role`,
/// `x-scope` and the error responses that the server itself can send, and every optional member of
/// a request body may be null.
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
        return allowingNull(document).encoded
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
            "x-limited-roles": .list(route.limitedRoles.map { .text($0.rawValue) }),
            "responses": .object(responses),
        ]
    }

    /// Makes the optional members of the schemas that request bodies use nullable.
    private static func allowingNull(_ document: JSONValue) -> JSONValue {
        var used: Set<String> = []
        func collect(_ value: JSONValue, isInBody: Bool) {
            if isInBody,
                let name = value["$ref"]?.text?.split(separator: "/").last.map(String.init),
                used.insert(name).inserted, let schema = document["components"]?["schemas"]?[name]
            {
                collect(schema, isInBody: true)
            }
            for item in value.list ?? [] { collect(item, isInBody: isInBody) }
            for member in value.members ?? [] {
                collect(member.value, isInBody: isInBody || member.name == "requestBody")
            }
        }
        collect(document["paths"] ?? .null, isInBody: false)
        func visit(_ value: JSONValue, isInBody: Bool) -> JSONValue {
            if let items = value.list { return .list(items.map { visit($0, isInBody: isInBody) }) }
            let required = value["required"]?.list ?? []
            return value.mapMembers { name, member in
                let isBody = isInBody || name == "requestBody" || used.contains(name)
                let member = visit(member, isInBody: isBody)
                guard isInBody, name == "properties" else { return member }
                return member.mapMembers { required.contains(.text($0)) ? $1 : nullable($1) }
            }
        }
        return visit(document, isInBody: false)
    }

    private static func nullable(_ schema: JSONValue) -> JSONValue {
        guard schema["type"]?.text != nil else {
            return ["anyOf": .list([schema, ["type": "null"]])]
        }
        return schema.mapMembers { name, value in
            if name == "type" { return .list([value, "null"]) }
            return name == "enum" ? .list((value.list ?? []) + [.null]) : value
        }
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

extension JSONValue {
    /// Replaces the value of each member of an object. Returns any other value unchanged.
    fileprivate func mapMembers(_ transform: (String, JSONValue) -> JSONValue) -> JSONValue {
        guard let members else { return self }
        return .object(members.map { JSONMember($0.name, transform($0.name, $0.value)) })
    }
}
