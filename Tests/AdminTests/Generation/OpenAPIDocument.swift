import APIModel
import Admin
import JSONCoding

/// The OpenAPI document, generated from the routes, the types of their bodies, and `APINotes`.
struct OpenAPIDocument {
    /// The component that describes each error status.
    private static let errors = [
        400: "BadRequest", 401: "Unauthorized", 403: "Forbidden", 404: "NotFound", 409: "Conflict",
        412: "PreconditionFailed", 413: "TooLarge", 415: "UnsupportedMediaType",
        422: "Unprocessable", 429: "TooManyRequests", 503: "Unavailable", 504: "NoAnswer",
    ]

    private let notes: JSONValue
    private(set) var catalog: SchemaCatalog
    /// The document in which no member is nullable yet.
    private(set) var json: JSONValue = [:]
    /// The routes that have no note, and the notes about things that do not exist.
    private(set) var mismatches: [String] = []

    init(_ routes: [Route], notes: JSONValue) {
        self.notes = notes
        catalog = SchemaCatalog(notes: notes["schemas"] ?? [:])
        var paths: JSONValue = [:]
        var unused = Set(notes["operations"]?.members?.map(\.name) ?? [])
        for route in routes {
            let key = "\(route.method) \(route.path)"
            if unused.remove(key) == nil { mismatches.append(key) }
            let operation = operation(route, notes["operations"]?[key] ?? [:])
            let item = paths[route.path] ?? [:]
            paths = paths.setting(route.path, item.setting(route.method.lowercased(), operation))
        }
        _ = catalog.schema(of: ProblemBody.self)
        mismatches += unused.sorted() + catalog.strayNotes
        let components = notes["components"] ?? [:]
        let schemas = catalog.components.reduce(components["schemas"] ?? [:]) {
            $0.setting($1.key, $1.value)
        }
        json = notes.without("operations", "schemas").overlaid(with: [
            "paths": paths, "components": components.setting("schemas", schemas),
        ])
    }

    /// Each operation and each component has a line of its own, so that a diff names what changed.
    var text: String {
        func lines(_ value: JSONValue, depth: Int) -> String {
            guard depth < 3, let members = value.members else {
                return String(decoding: value.encoded, as: UTF8.self)
            }
            let parts = members.sorted { $0.name < $1.name }.map {
                "\"\($0.name)\":" + lines($0.value, depth: depth + 1)
            }
            return "{\n" + parts.joined(separator: ",\n") + "}"
        }
        return lines(Self.allowingNull(Self.wideningIntegers(json)), depth: 0) + "\n"
    }

    private mutating func operation(_ route: Route, _ note: JSONValue) -> JSONValue {
        let parameters = parameters(of: route, note)
        var operation = note.without("headers", "errors")
            .setting("parameters", parameters.isEmpty ? nil : .list(parameters))
            .setting("responses", responses(of: route, note))
        if let input = route.input {
            let content: JSONValue = ["application/json": ["schema": catalog.schema(of: input)]]
            let body: JSONValue = ["required": .flag(true), "content": content]
            operation = operation.setting(
                "requestBody", body.overlaid(with: note["requestBody"] ?? [:]))
        }
        guard !route.isOpen else { return operation }
        return operation.overlaid(with: [
            "x-role": .text(route.role.rawValue), "x-scope": .text(route.scope.rawValue),
            "x-limited-roles": .list(route.limitedRoles.map { .text($0.rawValue) }),
        ])
    }

    private mutating func parameters(of route: Route, _ note: JSONValue) -> [JSONValue] {
        let inPath = route.path.split(separator: "/").filter { $0.hasPrefix("{") }.map {
            String($0.dropFirst().dropLast())
        }
        let inQuery = route.query ?? []
        let stray = (note["parameters"]?.members ?? []).map(\.name).filter {
            !inPath.contains($0) && !inQuery.contains($0)
        }
        mismatches += stray.map { "\(route.method) \(route.path): \($0)" }
        var all = inPath.map { parameter($0, in: "path", note["parameters"]?[$0]) }
        all += inQuery.map { parameter($0, in: "query", note["parameters"]?[$0]) }
        return all + (note["headers"]?.list ?? []).map { .reference("parameters", $0.text ?? "") }
    }

    private func parameter(_ name: String, in place: String, _ note: JSONValue?) -> JSONValue {
        if let shared = note?.text { return .reference("parameters", shared) }
        if note == nil, notes["components"]?["parameters"]?[name]?["in"]?.text == place {
            return .reference("parameters", name)
        }
        let constraints = note?.without("description", "required") ?? [:]
        return .fields([
            "name": .text(name), "in": .text(place), "description": note?["description"],
            "required": place == "path" ? .flag(true) : note?["required"],
            "schema": (["type": "string"] as JSONValue).overlaid(with: constraints),
        ])
    }

    private mutating func responses(of route: Route, _ note: JSONValue) -> JSONValue {
        // The server itself can send these, before or instead of the handler.
        var statuses = route.isOpen ? [] : [400, 401, 403, 503]
        if route.input != nil { statuses += [413, 415] }
        statuses += note["errors"]?.list?.compactMap(\.integer) ?? []
        let failures = statuses.reduce([:] as JSONValue) {
            $0.setting("\($1)", .reference("responses", Self.errors[$1] ?? "\($1)"))
        }
        let results = (note["responses"] ?? [:]).mapMembers { status, own in
            let body = status == "204" ? nil : route.output
            return response(body ?? Never.self, own.text == nil ? own : ["description": own])
        }
        return failures.overlaid(with: results)
    }

    private mutating func response(_ body: Any.Type, _ note: JSONValue) -> JSONValue {
        var response = note.without("contentType", "schema", "hasETag")
        if note["hasETag"] == .flag(true) {
            response = response.setting("headers", ["ETag": .reference("headers", "ETag")])
        }
        guard body != Never.self else { return response }
        if let type = note["contentType"]?.text {
            return response.setting("content", [type: .fields(["schema": note["schema"]])])
        }
        let schema = catalog.schema(of: body)
        return response.setting(
            "content", ["application/json": ["schema": note["schema"] ?? schema]])
    }

    /// Gives every integer the format `int64`, whether its schema is derived or handwritten.
    /// Generated clients would otherwise use 32 bits, which hold neither a node ID nor a time.
    private static func wideningIntegers(_ value: JSONValue) -> JSONValue {
        if let items = value.list { return .list(items.map(wideningIntegers)) }
        let widened = value.mapMembers { wideningIntegers($1) }
        let isInteger =
            value["type"] == "integer" || value["type"]?.list?.contains("integer") == true
        return isInteger ? widened.setting("format", "int64") : widened
    }

    /// Makes the optional members of the schemas that request bodies use nullable.
    private static func allowingNull(_ document: JSONValue) -> JSONValue {
        var used: Set<String> = []
        func collect(_ value: JSONValue, isInBody: Bool) {
            if isInBody,
                let name = value.referencedName,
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
}
