import Policy

/// A query of `authentication.postgres`. Its text is fixed, and each use of a placeholder is a
/// bound parameter of its own, so that the server can infer another type for each.
package struct LoginQuery: Sendable {
    /// A value of a login. The names are those of EMQX.
    package enum Placeholder: String, CaseIterable, Sendable {
        case username, clientid, tenant, peerhost, listener
        case commonName = "cert_common_name"

        var text: String { "${\(rawValue)}" }
    }

    /// Why a query is refused, and the remedy.
    package struct Problem: Error {
        package let text: String
    }

    private static let parametersMax = 64
    private static let firstTokens = ["select", "with", "values", "table", "("]

    /// The meanings of `$1`, `$2` and so on.
    package private(set) var parameters: [Placeholder] = []
    /// Without comments and the final semicolon.
    private var text = ""

    package init(_ source: String) throws(Problem) {
        guard !source.utf8.contains(0), let tokens = SQLTokens.split(source) else {
            throw Problem(text: "has a quote or a comment that does not end")
        }
        let start = tokens.drop { $0.trimmed.isEmpty }
        guard Self.firstTokens.contains(start.first?.lowercased() ?? "") else {
            throw Problem(text: "must be a SELECT statement")
        }
        let statement = start.prefix { $0 != ";" }
        guard start[statement.endIndex...].allSatisfy({ $0 == ";" || $0.trimmed.isEmpty }) else {
            throw Problem(text: "has several statements; write one SELECT")
        }
        guard Self.isBalanced(statement) else { throw Problem(text: "has unbalanced parentheses") }
        for token in statement { try append(token) }
    }

    package func uses(_ placeholder: Placeholder) -> Bool { parameters.contains(placeholder) }

    /// The value by which the query finds a client. A password verifies no other name.
    package var identity: Placeholder? { [.username, .clientid, .commonName].first(where: uses) }

    /// The statement for the server. libpq holds a whole result in memory, so it needs a limit.
    package func statement(rowsMax: Int) -> String {
        "SELECT * FROM (\(text)) AS apus_login LIMIT \(rowsMax)"
    }

    private mutating func append(_ token: String) throws(Problem) {
        guard token.hasPrefix("${") else {
            try Self.check(token)
            text += token
            return
        }
        guard let placeholder = Placeholder.allCases.first(where: { $0.text == token }) else {
            let known = Placeholder.allCases.map(\.text).joined(separator: ", ")
            throw Problem(text: "has the unknown placeholder \(token.excerpt); use \(known)")
        }
        guard parameters.count < Self.parametersMax else {
            throw Problem(text: "has more than \(Self.parametersMax) placeholders")
        }
        parameters.append(placeholder)
        text += "($\(parameters.count))"
    }

    private static func check(_ token: String) throws(Problem) {
        if token == "$" {
            throw Problem(
                text: "has a numbered parameter or a stray '$'; write it like ${username}")
        }
        if let quoted = Placeholder.allCases.first(where: { token.contains($0.text) }) {
            throw Problem(
                text: "has \(quoted.text) in quotes; write it without quotes, because it becomes a "
                    + "bound parameter (inside the column 'rule', write %c or %u)")
        }
    }

    private static func isBalanced(_ tokens: ArraySlice<String>) -> Bool {
        var depth = 0
        for token in tokens where depth >= 0 {
            if token == "(" { depth += 1 }
            if token == ")" { depth -= 1 }
        }
        return depth == 0
    }
}
