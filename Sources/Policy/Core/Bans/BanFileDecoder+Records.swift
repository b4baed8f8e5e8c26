import Base

extension BanFileDecoder {
    /// Converts a ban file into records of the replicated configuration. Of several lines for one
    /// target and tenant, the one that lasts longest is kept.
    package static func records(
        _ text: [UInt8], path: String
    ) throws(PolicyFileError) -> (bans: [StoredBan], warnings: [String]) {
        // Once the file has been accepted, every line below is known to be well formed.
        let warnings = try decode(text, path: path).warnings.messages
        var bans: [StoredBan] = []
        var positions: [StoredKey: Int] = [:]
        for line in try TextFile.entries(text, path: path) {
            let ban = record(try line.words(hasEscapes: false).map(\.text))
            if let problem = ban.problem { throw line.error(problem, "correct or remove the ban") }
            if let position = positions[ban.key] {
                bans[position].until = max(bans[position].until, ban.until)
            } else {
                positions[ban.key] = bans.count
                bans.append(ban)
            }
        }
        return (bans, warnings)
    }

    private static func record(_ words: [String]) -> StoredBan {
        var ban = StoredBan(
            tenant: nil, target: words[0] == "user" ? .user(words[1]) : .client(words[1]))
        if ["address", "network"].contains(words[0]), let network = IPNetwork(words[1]) {
            ban.target = .network(network)
        }
        if words[0] == "certificate", let fingerprint = CertificateFingerprint(words[1]) {
            ban.target = .certificate(fingerprint)
        }
        for (name, value) in words.dropFirst(2).compactMap({ $0.cut(at: "=") }) {
            if name == "tenant" { ban.tenant = TenantName(value) }
            if name == "until", let time = WallTime(utc: value) { ban.until = time }
        }
        return ban
    }
}
