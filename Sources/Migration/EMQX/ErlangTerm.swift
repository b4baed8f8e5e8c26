/// A value in one of Erlang's configuration files.
enum ErlangTerm: Equatable {
    /// An atom or a number.
    case word(String)
    /// A string or a binary.
    case text(String)
    case tuple([ErlangTerm])
    case list([ErlangTerm])

    var word: String? { if case .word(let word) = self { word } else { nil } }
    var text: String? { if case .text(let text) = self { text } else { nil } }

    /// The items of a list, or else the term itself.
    var items: [ErlangTerm] { if case .list(let items) = self { items } else { [self] } }

    /// The parts of `{name, value}`.
    var pair: (name: String, value: ErlangTerm)? {
        guard case .tuple(let parts) = self, parts.count == 2, let name = parts[0].word else {
            return nil
        }
        return (name, parts[1])
    }
}
