/// Keeps passwords out of run records and reports, which are made to be shared.
package enum Redaction {
    package static let placeholder = "REDACTED"

    /// A command line of apus-perf with the value of `-P` and `--password` replaced.
    package static func arguments(_ arguments: [String]) -> [String] {
        var isPassword = false
        return arguments.map { word in
            if isPassword {
                isPassword = false
                return placeholder
            }
            let name = word.prefix { $0 != "=" }
            // Short options may be grouped, as in `-SP PASSWORD`.
            let isShort = name.hasPrefix("-") && !name.hasPrefix("--") && name.contains("P")
            guard isShort || name == "--password" else { return word }
            guard name.count == word.count else { return name + "=" + placeholder }
            isPassword = true
            return word
        }
    }
}
