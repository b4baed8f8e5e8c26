import APIModel
import JSONCoding

/// Decodes request bodies, and reports what is wrong with one as a `Problem`.
package enum RequestBody {
    package static func decode<Body: Decodable>(_ type: Body.Type, from bytes: [UInt8])
        throws(Problem)
        -> Body
    {
        do {
            return try BodyDecoder(value: try JSONReader.decode(bytes)).decode(type, at: "")
        } catch let fault as BodyDecoder.Fault {
            throw Problem(fault)
        } catch {
            throw .badRequest("jsonInvalid", "\(error)")
        }
    }
}

extension Problem {
    fileprivate init(_ fault: BodyDecoder.Fault) {
        let name = String(fault.path.dropFirst())
        switch fault.kind {
        case .missing: self = .missing(name)
        case .unknown:
            self = .badRequest("memberUnknown", "unknown member '\(name)' in the request body")
        case .invalid where fault.path.isEmpty:
            self = .badRequest("jsonInvalid", "the body must be a JSON object")
        case .invalid(let type): self = .member(name, Self.expectation(type))
        }
    }

    package static func missing(_ name: String) -> Problem {
        .badRequest("memberMissing", "'\(name)' is missing")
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
