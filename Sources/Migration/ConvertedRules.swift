import Policy

/// The lines of a rule file that a migration writes.
enum ConvertedRules {
    /// Turns the denials that a node would refuse into comments, which changes no decision. They
    /// had no effect in the other broker either. Each item of `lines` is one line.
    static func withoutMisplacedDenials(_ lines: [String], path: String) throws(PolicyFileError)
        -> [String]
    {
        var lines = lines
        while true {
            let text = Array(lines.joined(separator: "\n").utf8)
            let found = MisplacedDenial.all(in: try AccessFileDecoder.decode(text, path: path))
            if found.isEmpty { return lines }
            for denial in found {
                lines[denial.line - 1] =
                    "# No effect below line \(denial.allowLine): " + lines[denial.line - 1]
            }
        }
    }
}
