import Base
import Policy

/// The two JSON objects of a token: `header.payload.signature`.
enum TokenPart: Int {
    case header
    case payload

    func parse(_ token: [UInt8]) throws(AuthenticationRefusal) -> ExactJSON {
        let parts = token.split(separator: UInt8(ascii: "."), omittingEmptySubsequences: false)
        let json = parts.dropFirst(rawValue).first.flatMap { Base64.decodeLeniently($0) }
        do {
            return try ExactJSONParser.object(json ?? [])
        } catch {
            throw .badUserOrPassword("the token's \(self) \(error.text)")
        }
    }
}
