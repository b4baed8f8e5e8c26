extension String {
    /// Stands for text that is not shown. No URL may contain it, so a printed configuration that is
    /// used unchanged gives an error instead of a request to the wrong place.
    package static let hiddenMark = "<hidden>"

    /// Only the scheme, host and port of a URL, because any other part may be a secret. Text in
    /// which they cannot be told apart is hidden completely.
    package var withoutURLSecrets: String {
        if isEmpty { return self }
        guard let (scheme, tail) = cut(at: ":"), scheme.allSatisfy(\.isLetter), tail.hasPrefix("//")
        else { return Self.hiddenMark }
        let authority = tail.dropFirst(2).prefix { !"/?#".contains($0) }
        let rest = tail[authority.endIndex...]
        let server = authority.split(separator: "@", omittingEmptySubsequences: false).last ?? ""
        // A later @ may end a password that contains a slash.
        guard !rest.contains("@"),
            server.allSatisfy({ $0.isLetter || $0.isNumber || "-._:[]".contains($0) })
        else { return "\(scheme)://" + Self.hiddenMark }
        let user = authority.contains("@") ? Self.hiddenMark + "@" : ""
        let path = rest.isEmpty || rest == "/" ? String(rest) : "/" + Self.hiddenMark
        return "\(scheme)://\(user)\(server)\(path)"
    }

    /// A value of any option as an error may quote it.
    package var shownAsOptionValue: String { contains("://") ? withoutURLSecrets : self }
}
