import Policy

/// What a node's configuration says about logins.
///
/// ```
///   third entry of the safeguards' journal:  numbers: `hasLogins`, `isDefault`, each 0 or 1
/// ```
/// Earlier releases neither write nor read that entry.
struct NodeLogins {
    private static let position = 2

    var hasLogins = false
    /// Whether only the default would admit anonymous clients. See `Authentication.isDefault`.
    var isDefault = false

    init(isDefault: Bool) { self.isDefault = isDefault }

    init(_ journal: [JournalEntry]) {
        guard journal.count > Self.position else { return }
        hasLogins = journal[Self.position][number: 0] == 1
        isDefault = journal[Self.position][number: 1] == 1
    }

    var entry: JournalEntry {
        JournalEntry(time: 0, numbers: [hasLogins ? 1 : 0, isDefault ? 1 : 0])
    }
}
