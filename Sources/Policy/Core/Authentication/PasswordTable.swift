import Base

/// The users of a password file. A reload either builds a new table or keeps the old one.
///
/// Each line is `user:entry`, and only the user may contain a colon. A tenant's user is listed
/// under its login name (`tenant/user`). A file without users is valid and accepts no client. A
/// second entry for the same user is an error.
package struct PasswordTable: Equatable, Sendable {
    /// The maximum number of users in one file.
    package static let usersMax = 1_000_000

    package private(set) var entries: [ExactName: PasswordEntry] = [:]
    package private(set) var warnings = FileWarnings()
    /// The tenants that the login names begin with.
    package private(set) var tenants: Set<TenantName> = []
    /// The entries in file order, for `decoy`.
    private var ordered: [PasswordEntry] = []

    package init() {}

    /// Parses a whole file. `path` is used in error messages, and `remedy` in those about a
    /// malformed line.
    package init(_ text: [UInt8], path: String, remedy: String? = nil) throws(PolicyFileError) {
        let remedy = remedy ?? "run: apus passwd \(path) USER"
        var weak: [(line: TextLine, user: String)] = []
        for line in try TextFile.entries(text, path: path) {
            let (user, entry) = try Self.parse(line, remedy: remedy)
            guard entries.count < Self.usersMax else {
                throw line.error("exceeds the limit of \(Self.usersMax) users", "remove users")
            }
            guard entries.updateValue(entry, forKey: ExactName(user)) == nil else {
                throw line.error("is a second entry for \(user.excerpt)", "remove one of the two")
            }
            ordered.append(entry)
            if let tenant = TenantName.split(user)?.tenant { tenants.insert(tenant) }
            if entry.isWeak { weak.append((line, user)) }
        }
        if let (line, user) = weak.first {
            warnings.add(
                line.error(
                    "\(user.excerpt) has a weak password hash (\(weak.count) of \(entries.count) "
                        + "users do), which is fast to crack if the file is stolen",
                    "set the password again with: apus passwd \(path) USER"))
        }
        if entries.isEmpty {
            warnings.add(
                PolicyFileError(
                    path: path, problem: "has no users, so no password is accepted",
                    remedy: "add one with: apus passwd \(path) USER"))
        }
    }

    /// Separates `user:hash` at the last colon, because only the user may contain one.
    package static func split(_ line: String) -> (user: String, hash: String)? {
        guard let (head, tail) = line.cut(atLast: ":"), !head.isEmpty else { return nil }
        return (head.trimmed, tail.trimmed)
    }

    /// Error messages never repeat the text after a colon, which may be a password. Without a
    /// hash after it, the colon may itself be part of a password.
    private static func parse(
        _ line: TextLine, remedy: String
    ) throws(PolicyFileError) -> (user: String, entry: PasswordEntry) {
        guard let (user, hash) = split(line.text) else {
            throw line.error("has no 'user:' before the password", remedy)
        }
        try line.checkUnquotable(user)
        if let entry = PasswordEntry(text: hash) { return (user, entry) }
        throw line.error(
            hash.hasPrefix("$") && user.cut(at: ":") == nil
                ? "\(user.excerpt) has a hash of an unknown form or with parameters out of range"
                : "has no hashed password", remedy)
    }

    /// The entry to verify in place of an unknown user's, so that the response time does not show
    /// which users exist. `number` must be secret, and the same for every attempt with one name.
    package func decoy(_ number: UInt64) -> PasswordEntry? {
        ordered.isEmpty ? nil : ordered[Int(number % UInt64(ordered.count))]
    }

    /// Returns a table of the users that are in both tables, with their entries from `other`.
    package func restricted(toUsersOf other: PasswordTable) -> PasswordTable {
        var table = self
        table.entries = other.entries.filter { entries[$0.key] != nil }
        return table
    }

    /// Sets a user's entry in a file's bytes, or removes it if `entry` is nil. See `EntryLines`.
    package static func edit(
        _ bytes: [UInt8], path: String, user: String, entry: PasswordEntry?
    ) throws(PolicyFileError) -> (bytes: [UInt8], existed: Bool) {
        try EntryLines.edit(
            bytes, path: path, name: user, line: entry.map { "\(user):\($0.text)" },
            nameOf: { split($0)?.user })
    }

    /// Returns the reason why a name cannot be stored in a password file, or nil if the name is
    /// valid.
    package static func problem(withUser user: String) -> String? {
        if user.isEmpty { return "a user name cannot be empty" }
        if user.utf8.first == UInt8(ascii: "#") { return "a user name cannot begin with '#'" }
        if user.utf8.count > 1_024 { return "a user name cannot be longer than 1024 bytes" }
        if user != user.trimmed { return "a user name cannot begin or end with a space" }
        if user.unicodeScalars.contains(where: { $0 == "\t" || $0.isInvisible }) {
            return "a user name cannot contain control characters or invisible characters"
        }
        return nil
    }
}
