import APIModel
import JSONCoding

/// Decodes request bodies with `JSONDecoder`, and reports what is wrong with one as a `Problem`.
package enum RequestBody {
    package static func decode<Body: Decodable>(_ type: Body.Type, from bytes: [UInt8])
        throws(Problem)
        -> Body
    {
        do {
            return try JSONReader.decode(Strict<Body>.self, from: bytes).value
        } catch let problem as Problem {
            throw problem
        } catch {
            throw .badRequest("jsonInvalid", "\(JSONError(error))")
        }
    }
}

extension Problem {
    /// The problem for an error in decoding a value of `type` at `path`.
    init(decoding type: Any.Type, at path: [any CodingKey], _ error: any Error) {
        if let problem = error as? Problem {
            self = problem
        } else if case DecodingError.keyNotFound(let key, _) = error {
            self = .missing(Self.name(path + [key]))
        } else if type == String.self, !Self.isMismatch(error) {
            self = .badRequest("jsonInvalid", "'\(Self.name(path))' has an invalid escape sequence")
        } else if path.isEmpty {
            self = .badRequest("jsonInvalid", "the body must be a JSON object")
        } else {
            self = .member(Self.name(path), Self.expectation(type))
        }
    }

    package static func missing(_ name: String) -> Problem {
        .badRequest("memberMissing", "'\(name)' is missing")
    }

    /// Writes a path as `users[2].name`.
    static func name(_ path: [any CodingKey]) -> String {
        path.reduce("") { text, key in
            if let index = key.intValue { return text + "[\(index)]" }
            return text.isEmpty ? key.stringValue : text + "." + key.stringValue
        }
    }

    private static func isMismatch(_ error: any Error) -> Bool {
        if case DecodingError.typeMismatch = error { return true }
        if case DecodingError.valueNotFound = error { return true }
        return false
    }

    private static func expectation(_ type: Any.Type) -> String {
        if type == String.self { return "a string" }
        if type == Bool.self { return "true or false" }
        if type == NodeReference.self { return "a node ID or name" }
        if type == SettingJSON.self { return "true, false, an integer or a string" }
        if type == Double.self { return "a number" }
        if type == Int.self { return "an integer" }
        if let type = type as? any FixedWidthInteger.Type { return range(of: type) }
        if let type = type as? any (CaseIterable & RawRepresentable).Type { return cases(of: type) }
        if type is any RangeReplaceableCollection.Type { return "a list" }
        if type is any SetAlgebra.Type { return "a list" }
        return "of the form that /api/v1/openapi.json describes"
    }

    private static func range<Number: FixedWidthInteger>(of type: Number.Type) -> String {
        "an integer from \(Number.min) to \(Number.max)"
    }

    private static func cases<Choice: CaseIterable & RawRepresentable>(of type: Choice.Type)
        -> String
    {
        "one of " + Choice.allCases.map { "\($0.rawValue)" }.joined(separator: ", ")
    }
}
