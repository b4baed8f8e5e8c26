import FoundationEssentials

/// Why a document is not valid JSON.
package struct JSONError: Error, Equatable, CustomStringConvertible {
    package let description: String

    init(_ problem: String, offset: Int) { description = "\(problem), at byte \(offset)" }

    /// An error of `JSONDecoder` carries no reason.
    package init(_ error: any Error) {
        description = (error as? JSONError)?.description ?? "invalid JSON"
    }
}

/// Decodes JSON with `JSONDecoder`, after `JSONStructure` has accepted it.
package enum JSONReader {
    package static func decode(_ bytes: [UInt8]) throws(JSONError) -> JSONValue {
        do {
            return try decode(JSONValue.self, from: bytes)
        } catch {
            throw JSONError(error)
        }
    }

    package static func decode<Value: Decodable>(_ type: Value.Type, from bytes: [UInt8]) throws
        -> Value
    {
        // RFC 8259, 8.1 lets a parser ignore a byte order mark.
        let text = bytes.dropFirst(bytes.starts(with: [0xEF, 0xBB, 0xBF]) ? 3 : 0)
        try JSONStructure.check(text)
        return try JSONDecoder().decode(type, from: Data(text))
    }
}
