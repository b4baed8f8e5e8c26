import FoundationEssentials
import Policy

/// The fields of a token's header that select a key. Nothing in it is trusted: keys and URLs that
/// a header offers (`jwk`, `jku`, `x5c`, `x5u`) are never read.
struct TokenHeader: Decodable, Sendable {
    var alg: String
    var kid: String?
    var crit: [String]?

    private static let period = UInt8(ascii: ".")

    /// Whether a password has three parts, of which the first begins like an encoded JSON object.
    static func resemblesToken(_ password: [UInt8]) -> Bool {
        (password.starts(with: "ey".utf8) || password.starts(with: "ew".utf8))
            && password.count(where: { $0 == period }) == 2
    }

    static func parse(_ token: [UInt8]) throws(AuthenticationRefusal) -> TokenHeader {
        var text = String(decoding: token.prefix { $0 != period }, as: UTF8.self)
            .replacing("-", with: "+").replacing("_", with: "/")
        text += String(repeating: "=", count: (4 - text.utf8.count % 4) % 4)
        guard let json = Data(base64Encoded: text),
            let header = try? JSONDecoder().decode(TokenHeader.self, from: json)
        else { throw .badUserOrPassword("the token's header is malformed") }
        guard header.crit == nil else {
            throw .badUserOrPassword("the token requires extensions (crit) that Apus does not have")
        }
        return header
    }

    /// The algorithm and key ID for the log.
    var summary: String {
        "algorithm '\(alg.prefix(16))'" + (kid.map { " and key ID '\($0.prefix(64))'" } ?? "")
    }
}
