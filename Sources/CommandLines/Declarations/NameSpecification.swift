/// The names of an option or a flag. An array literal combines several.
package enum NameSpecification: ExpressibleByArrayLiteral, Sendable {
    /// `--key-file` for the property `keyFile`.
    case long
    /// `-k` for the property `keyFile`.
    case short
    case customLong(String)
    case customShort(Character)
    case several([NameSpecification])

    package static let shortAndLong: Self = [.long, .short]

    package init(arrayLiteral names: Self...) { self = .several(names) }

    /// The names with their hyphens, in the order of the declaration.
    func names(for property: String) -> [String] {
        switch self {
        case .long: ["--" + Self.hyphenated(property)]
        case .short: ["-" + property.prefix(1)]
        case .customLong(let name): ["--" + name]
        case .customShort(let letter): ["-\(letter)"]
        case .several(let all): all.flatMap { $0.names(for: property) }
        }
    }

    /// Turns `clientID` into `client-id`, and `APIKey` into `api-key`.
    static func hyphenated(_ identifier: String) -> String {
        let letters = Array(identifier)
        return letters.indices.map { index in
            let endsAcronym = letters.dropFirst(index + 1).first?.isLowercase == true
            let beginsWord =
                index > 0 && letters[index].isUppercase
                && (endsAcronym || !letters[index - 1].isUppercase)
            return (beginsWord ? "-" : "") + letters[index].lowercased()
        }.joined()
    }
}
