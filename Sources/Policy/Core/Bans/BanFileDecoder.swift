import Base

/// Parses a ban file.
///
/// ```
///   client   sensor-7        tenant=acme
///   client   "my sensor"
///   user     acme/mallory    until=2026-12-31T12:00:00Z
///   address  203.0.113.9     until=2027-01-01
///   network  2001:db8::/32
///   certificate 3f8a61c0d27be94455a0c1d9e8b7f6a5d4c3b2a1908f7e6d5c4b3a2918070605
/// ```
/// Each line is one ban. `until` is in UTC; a ban without it never expires. An empty file is valid.
package struct BanFileDecoder {
    /// The maximum number of bans in one file.
    package static let bansMax = 100_000

    private static let kinds = ["client", "user", "address", "network", "certificate"]

    private var count = 0
    private var table = BanTable()

    private init() {}

    /// Parses a whole file. `path` is used in error messages.
    package static func decode(
        _ text: [UInt8], path: String
    ) throws(PolicyFileError) -> BanTable {
        var decoder = BanFileDecoder()
        for line in try TextFile.entries(text, path: path) { try decoder.read(line) }
        return decoder.table
    }

    private mutating func read(_ line: TextLine) throws(PolicyFileError) {
        let words = try line.words(hasEscapes: false)
        guard words.count >= 2 else {
            throw line.error(
                "is an incomplete ban",
                "write client, user, address, network or certificate, then a space and the name")
        }
        let (kind, name) = (words[0].text, words[1].text)
        guard Self.kinds.contains(kind) else {
            throw line.unknown("keyword", kind, known: Self.kinds, aliases: RuleCondition.aliases)
        }
        count += 1
        guard count <= Self.bansMax else {
            throw line.error("exceeds the limit of \(Self.bansMax) bans", "ban whole networks")
        }
        if !words[1].isQuoted { try checkUnquoted(name, line) }
        if kind == "certificate" {
            guard let fingerprint = CertificateFingerprint(name) else {
                throw line.error(
                    "\(name.excerpt) is not a fingerprint",
                    "write only the digits of " + CertificateFingerprint.form)
            }
            return table.banCertificate(fingerprint, try Self.ban(words.dropFirst(2), line))
        }
        let ban = try Self.ban(words.dropFirst(2), line)
        switch kind {
        case "client": table.banClient(name, ban)
        case "user": table.banUser(name, ban)
        default:
            guard let network = IPNetwork(name), kind == "network" || !name.contains("/") else {
                throw line.error(
                    "\(name.excerpt) is not a valid \(kind)",
                    "write 'address 203.0.113.9' or 'network 203.0.113.0/24'")
            }
            table.banNetwork(network, ban)
        }
    }

    /// Reports names that would load without error but match no client.
    private mutating func checkUnquoted(_ name: String, _ line: TextLine) throws(PolicyFileError) {
        let hint = "Put a literal name in double quotes."
        if ["=", "tenant=", "until="].contains(where: { name.hasPrefix($0) }) {
            throw line.error(
                "has \(name.excerpt) instead of a name", "write: user NAME. \(hint)")
        }
        if name.contains("*") || name.contains(",") {
            table.warnings.add(
                line.error(
                    "\(name.excerpt) is one exact name, not a pattern or a list",
                    "write one ban per name, or a 'deny connect' rule. \(hint)"))
        }
    }

    private static func ban(
        _ conditions: ArraySlice<TextLine.Word>, _ line: TextLine
    ) throws(PolicyFileError) -> BanTable.Ban {
        var ban = BanTable.Ban(tenant: nil, until: .distantFuture)
        var seen: Set<String> = []
        for word in conditions {
            guard let (name, value) = word.text.cut(at: "=") else {
                throw line.error(
                    "has \(word.text.excerpt) after the name",
                    "only tenant=NAME and until=TIME may follow; a comment needs its own line")
            }
            guard seen.insert(name).inserted else {
                throw line.error("has \(name)= twice", "write one ban for each")
            }
            switch name {
            case "tenant":
                guard let tenant = TenantName(value) else {
                    throw line.error(
                        "\(value.excerpt) is not a valid tenant name",
                        "name one tenant: 1 to 64 letters, digits, '-', '_' and '.'")
                }
                ban.tenant = tenant
            case "until":
                guard let time = WallTime(utc: value) else {
                    throw line.error(
                        "\(value.excerpt) is not a valid time",
                        "write until=2026-12-31 or until=2026-12-31T12:00:00Z (UTC)")
                }
                ban.until = time
            default: throw line.unknown("condition", name, known: ["tenant", "until"])
            }
        }
        return ban
    }
}
