import Policy

extension PasswordTable {
    /// The warnings for a node with these options. Beside stored users, an empty file is normal.
    func warnings(with options: Configuration.Authentication) -> FileWarnings {
        entries.isEmpty && options.order.contains(.store) ? FileWarnings() : warnings
    }
}
