import Policy

/// Writes the words of a rule file.
enum RuleText {
    /// Users with the same rights share a rule. This bounds the length of its line.
    private static let usersPerLine = 50

    static func quoted(_ text: String) -> String {
        let escaped = text.unicodeScalars.map { $0 == "\"" || $0 == "\\" ? "\\\($0)" : String($0) }
        return "\"" + escaped.joined() + "\""
    }

    /// Whether a condition can match this name and no other.
    static func isExact(_ name: String) -> Bool {
        !name.isEmpty && name == name.trimmed && name.utf8.last != UInt8(ascii: "*")
            && name.utf8.allSatisfy { $0 >= 0x20 && $0 != UInt8(ascii: ",") }
    }

    /// `user=default/a` would match the user `a` too.
    static func isExact(user: String) -> Bool {
        isExact(user) && TenantName.split(user)?.tenant != .standard
    }

    /// Conditions that together name the users, one for each line.
    static func conditions(users: [String]) -> [String] {
        stride(from: 0, to: users.count, by: usersPerLine).map {
            "user=" + users[$0...].prefix(usersPerLine).map(quoted).joined(separator: ",")
        }
    }
}
