import Base

/// The keys of the HTTP API: one `NAME:sha256:HEX[:ROLE[:TENANT]]` per line, where HEX is the
/// digest of a key. A key without a role is an administrator. The table is immutable: a reload
/// either builds a new table or keeps the old one.
///
/// `apus apikey` generates long random keys, so one round of a fast hash is enough.
package struct APIKeyTable: Equatable, Sendable {
    /// The maximum number of keys in one file.
    package static let keysMax = 10_000

    /// One key and what it may do.
    package struct Entry: Equatable, Sendable {
        package let name: String
        package let digest: [UInt8]
        package let role: APIRole
        /// The tenant that the key is limited to, or nil for the whole cluster.
        package let tenant: TenantName?
    }

    /// Nil if no key file is configured.
    package private(set) var entries: [Entry]?
    package private(set) var warnings = FileWarnings()

    /// Creates the table of a node that has no key file.
    package init() {}

    /// True only if no key file is configured. A file without keys still requires a key, so that
    /// removing the last key closes the API instead of opening it.
    package var isEmpty: Bool { entries == nil }

    /// Parses a whole file. `path` is used in error messages.
    package init(_ text: [UInt8], path: String) throws(PolicyFileError) {
        let remedy = "create a key with: apus apikey \(path) NAME"
        var entries: [Entry] = []
        var names: Set<String> = []
        for line in try TextFile.entries(text, path: path) {
            try line.checkUnquotable(line.text)
            let entry = try Self.entry(line, remedy: remedy)
            guard names.insert(entry.name).inserted else {
                throw line.error("is a second key for '\(entry.name)'", "remove one of the two")
            }
            guard entries.count < Self.keysMax else {
                throw line.error("exceeds the limit of \(Self.keysMax) keys", "remove unused keys")
            }
            if entry.role == .metrics, entry.tenant != nil {
                warnings.add(
                    line.error("has a tenant, so it cannot read metrics", "remove the tenant"))
            }
            entries.append(entry)
        }
        self.entries = entries
        if entries.isEmpty {
            warnings.add(
                PolicyFileError(
                    path: path, problem: "has no keys, so the API accepts no key", remedy: remedy))
        }
    }

    private static func entry(_ line: TextLine, remedy: String) throws(PolicyFileError) -> Entry {
        let parts = line.text.split(separator: ":", omittingEmptySubsequences: false)
            .map { String($0).trimmed }
        guard (3...5).contains(parts.count), isName(parts[0][...]), parts[1] == "sha256",
            let digest = parts[2].hexDecoded, digest.count == 32
        else { throw line.error("is not of the form NAME:sha256:DIGEST[:ROLE[:TENANT]]", remedy) }
        guard let role = parts.count > 3 ? APIRole(rawValue: parts[3]) : .admin else {
            throw line.error("has an unknown role", "use \(APIRole.choices)")
        }
        let tenant = parts.count > 4 ? TenantName(parts[4]) : nil
        guard parts.count <= 4 || tenant != nil else {
            throw line.error(
                "has an invalid tenant name", "use 1 to 64 letters, digits, '-', '_' and '.'")
        }
        return Entry(name: parts[0], digest: digest, role: role, tenant: tenant)
    }

    /// Returns the entry of `key`, or nil if the key is unknown. The comparison takes constant
    /// time, so timing does not reveal how close a guess was.
    package func entry(of key: String) -> Entry? {
        let digest = Digest.sha256(Array(key.utf8))
        var found: Entry?
        for entry in entries ?? [] where ConstantTime.equals(entry.digest, digest) { found = entry }
        return found
    }

    package func name(of key: String) -> String? { entry(of: key)?.name }

    /// Generates a key. `random` returns the requested number of unpredictable bytes.
    package static func newKey(random: (Int) -> [UInt8]) -> String {
        "apus_" + String(hexEncoding: random(32))
    }

    /// Returns the file line for a key, or nil if `name` is not a valid key name.
    package static func line(
        name: String, key: String, role: APIRole = .admin, tenant: TenantName? = nil
    ) -> String? {
        guard isName(name[...]) else { return nil }
        let digits = String(hexEncoding: Digest.sha256(Array(key.utf8)))
        let line = "\(name):sha256:\(digits)"
        if let tenant { return "\(line):\(role.rawValue):\(tenant)" }
        return role == .admin ? line : "\(line):\(role.rawValue)"
    }

    private static func isName(_ name: Substring) -> Bool { TenantName(name) != nil }
}
