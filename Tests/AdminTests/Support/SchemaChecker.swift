import JSONCoding

/// Validates values against the subset of JSON Schema that the OpenAPI document uses. An unknown
/// keyword is reported as an error in the document, because nothing would check it.
struct SchemaChecker {
    let document: JSONValue

    private static let annotations: Set<String> = [
        "description", "format", "deprecated", "contentEncoding", "pattern",
    ]

    /// Returns the target of the value's `$ref`, or the value itself if it has none.
    func resolve(_ value: JSONValue) -> JSONValue {
        guard let path = value["$ref"]?.text else { return value }
        var found = document
        for name in path.dropFirst(2).split(separator: "/") {
            found = found[String(name)] ?? .null
        }
        return found
    }

    /// Returns all schema violations of a value.
    func faults(of value: JSONValue, _ schema: JSONValue, at position: String = "body") -> [String]
    {
        guard let members = resolve(schema).members else { return ["\(position): no schema"] }
        return members.flatMap { member in
            faults(of: value, member, resolve(schema), position).map { "\(position): \($0)" }
        }
    }

    private func faults(
        of value: JSONValue, _ rule: JSONMember, _ schema: JSONValue, _ position: String
    ) -> [String] {
        switch rule.name {
        case "type":
            let types = rule.value.list ?? [rule.value]
            return types.contains { isOfType(value, $0.text) } ? [] : ["is not of type \(types)"]
        case "anyOf":
            let isValid = rule.value.list?.contains { faults(of: value, $0).isEmpty }
            return isValid == true ? [] : ["matches none of \(rule.value)"]
        case "enum": return rule.value.list?.contains(value) == true ? [] : ["not in \(rule.value)"]
        case "minimum":
            return value.integer.map { $0 >= rule.value.integer ?? 0 } ?? true ? [] : ["too small"]
        case "maximum":
            return value.integer.map { $0 <= rule.value.integer ?? 0 } ?? true ? [] : ["too large"]
        case "minLength":
            return value.text.map { $0.count >= rule.value.integer ?? 0 } ?? true
                ? [] : ["too short"]
        case "maxLength":
            return value.text.map { $0.count <= rule.value.integer ?? 0 } ?? true
                ? [] : ["too long"]
        case "minItems":
            return value.list.map { $0.count >= rule.value.integer ?? 0 } ?? true
                ? [] : ["too short"]
        case "maxItems":
            return value.list.map { $0.count <= rule.value.integer ?? 0 } ?? true
                ? [] : ["too long"]
        case "required":
            return (rule.value.list ?? []).compactMap(\.text).filter { value[$0] == nil }
                .map { "'\($0)' is missing" }
        case "properties":
            return (value.members ?? []).flatMap { member in
                rule.value[member.name].map {
                    faults(of: member.value, $0, at: member.name)
                } ?? []
            }
        case "additionalProperties":
            let others = (value.members ?? []).filter { schema["properties"]?[$0.name] == nil }
            guard rule.value == .flag(false) else {
                return others.flatMap { faults(of: $0.value, rule.value, at: $0.name) }
            }
            return others.map { "'\($0.name)' is not described" }
        case "items":
            return (value.list ?? []).enumerated().flatMap { index, item in
                faults(of: item, rule.value, at: "\(index)")
            }
        case _ where Self.annotations.contains(rule.name): return []
        case _: return ["the keyword '\(rule.name)' is not known to the checker"]
        }
    }

    private func isOfType(_ value: JSONValue, _ type: String?) -> Bool {
        switch type {
        case "object": value.members != nil
        case "array": value.list != nil
        case "string": value.text != nil
        case "integer": value.integer != nil
        case "number": if case .decimal = value { true } else { value.integer != nil }
        case "null": value == .null
        case "boolean": value.flag != nil
        case _: false
        }
    }
}
