import Policy

/// A JSON value whose member names are unique and compare by their bytes.
enum ExactJSON: Sendable {
    case null
    case flag(Bool)
    case number(Double)
    case text(String)
    /// A string that is not valid Unicode. It is an error only where a string is needed.
    case damagedText
    case list([ExactJSON])
    case object([ExactName: ExactJSON])

    var text: String? { if case .text(let text) = self { text } else { nil } }
    var flag: Bool? { if case .flag(let flag) = self { flag } else { nil } }
    var items: [ExactJSON]? { if case .list(let items) = self { items } else { nil } }
    var members: [ExactName: ExactJSON]? { if case .object(let all) = self { all } else { nil } }
    var nonNull: ExactJSON? { if case .null = self { nil } else { self } }

    var number: Double? {
        if case .number(let number) = self, number.isFinite { number } else { nil }
    }

    /// A list of strings. A single string counts as a list of one.
    var texts: [String]? {
        let all = items ?? [self]
        let texts = all.compactMap(\.text)
        return texts.count == all.count ? texts : nil
    }

    subscript(name: String) -> ExactJSON? { members?[ExactName(name)] }

    /// Follows a path with dots. A name may itself contain dots, as a URL does, so the longest name
    /// that is present is taken at each level. A path that meets no object yields `null`.
    func value(at path: String) -> ExactJSON? {
        guard members != nil else { return .null }
        if let value = self[path] { return value }
        let scalars = path.unicodeScalars
        for dot in scalars.indices.reversed() where scalars[dot] == "." {
            if let inner = self[String(scalars[..<dot])] {
                return inner.value(at: String(scalars[dot...].dropFirst()))
            }
        }
        return nil
    }
}
