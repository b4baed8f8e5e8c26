import Policy

/// Merges the users of all listeners into the one password file of Apus.
///
/// A user must not gain a listener that way, so `strangers` says whom each listener has to refuse.
struct MosquittoUsers {
    /// The users of one password file, or of one file of dynamic security.
    struct Source {
        let path: String
        let bytes: [UInt8]
    }

    /// The kinds of hash that any release of mosquitto can verify.
    private static let hashPrefixes = ["$6$", "$7$", "$argon2id$"]
    /// Finding an empty password takes one hash for each user. The search may end early, because
    /// `authentication.refuseEmptyPassword` keeps the other such accounts closed.
    /// This many iterations of PBKDF2 take about two seconds.
    private static let searchIterationsMax = 2_000_000
    /// The iterations of PBKDF2 that take about as long as one hash with Argon2.
    private static let argon2Iterations = 50_000

    private(set) var file: [UInt8] = []
    private(set) var count = 0
    /// By the path of a source, the users of `file` that it lacks or has another password for.
    private(set) var strangers: [String: [String]] = [:]

    /// A user keeps the password of the first source that has one.
    init(_ sources: [Source], shutOut: inout Findings) throws {
        let sources = try sources.map { try Self.withoutDeadAccounts($0, &shutOut) }
        let tables = try sources.map { try PasswordTable($0.bytes, path: $0.path).entries }
        guard sources.count > 1 else {
            file = sources.first?.bytes ?? []
            count = tables.first?.count ?? 0
            return
        }
        var seen: Set<ExactName> = []
        for source in sources {
            for line in try TextFile.entries(source.bytes, path: source.path) {
                let bytes = Array((line.text + "\n").utf8)
                guard let (name, entry) = try PasswordTable(bytes, path: source.path).entries.first,
                    seen.insert(name).inserted
                else { continue }
                let others = sources.indices.filter { tables[$0][name] != entry }
                guard others.isEmpty || RuleText.isExact(user: name.text) else {
                    shutOut.count("users whose names a rule cannot limit to a listener", name.text)
                    continue
                }
                file += bytes
                count += 1
                for index in others {
                    let path = sources[index].path
                    strangers[path, default: []].append(name.text)
                    guard tables[index][name] != nil else { continue }
                    shutOut.count(
                        "users of \(path) who have another hash in \(source.path), and can log in "
                            + "only at the listeners of that file", name.text)
                }
            }
        }
    }

    /// Leaves out the accounts that nobody could use in mosquitto.
    private static func withoutDeadAccounts(_ source: Source, _ shutOut: inout Findings) throws
        -> Source
    {
        let lines = try TextFile.entries(source.bytes, path: source.path)
        var iterationsLeft = searchIterationsMax
        let kept = lines.filter { line in
            // The caller reports a malformed line.
            guard let (name, hash) = PasswordTable.split(line.text),
                let flaw = flaw(of: hash, &iterationsLeft)
            else { return true }
            shutOut.add(
                "\(source.path): the user \(name.quotedForJSON) is left out, because "
                    + "mosquitto accepts no \(flaw); to use it, set a password with 'apus passwd'")
            return false
        }
        if kept.count == lines.count { return source }
        // An error must have the line number of the original file.
        _ = try PasswordTable(source.bytes, path: source.path)
        return Source(path: source.path, bytes: kept.flatMap { ($0.text + "\n").utf8 })
    }

    private static func flaw(of hash: String, _ iterationsLeft: inout Int) -> String? {
        guard hashPrefixes.contains(where: hash.hasPrefix) else { return "hash of its kind" }
        guard iterationsLeft > 0 else { return nil }
        iterationsLeft -= iterations(of: hash)
        return PasswordEntry(text: hash)?.verify([]) == true ? "empty password" : nil
    }

    private static func iterations(of hash: String) -> Int {
        if hash.hasPrefix("$argon2id$") { return argon2Iterations }
        guard hash.hasPrefix("$7$") else { return 1 }
        return max(1, Int(hash.dropFirst(3).prefix { $0 != "$" }) ?? 1)
    }
}
