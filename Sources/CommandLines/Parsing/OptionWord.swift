/// A word of a command line that names options: `--name`, `--name=value`, `-n`, `-n=value`, or a
/// group of short options such as `-rS`.
struct OptionWord {
    /// Ends the options. All later words are values.
    static let terminator = "--"

    /// The part before the first `=`, with its hyphens.
    let name: String
    /// The part after the first `=`. Nil if there is none.
    let value: String?

    /// Nil for the terminator and for a value. `-` and negative numbers are values.
    init?(_ word: String) {
        guard word.first == "-", word != Self.terminator, let second = word.dropFirst().first,
            !"0123456789.".contains(second)
        else { return nil }
        name = String(word.prefix { $0 != "=" })
        value = name == word ? nil : String(word.dropFirst(name.count + 1))
    }

    static func isValue(_ word: String) -> Bool { word != terminator && OptionWord(word) == nil }

    var isLong: Bool { name.hasPrefix("--") }

    /// The options that the word stands for: `-r` and `-S` for `-rS`.
    var names: [String] { isLong || value != nil ? [name] : name.dropFirst().map { "-\($0)" } }
}
