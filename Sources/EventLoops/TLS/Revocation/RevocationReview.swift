import Base
import COpenSSL

/// Finds what an operator must know about a listener's CAs and CRLs before clients connect.
struct RevocationReview {
    /// Days before a CRL's `nextUpdate` from which its expiry is reported.
    private static let noticeDays = 7
    /// The most CAs that one warning names.
    private static let namesMax = 5

    private(set) var warnings: [String] = []
    private(set) var expiries: [TLSContext.Expiry] = []

    /// Throws if a delta has no full list.
    init(_ index: RevocationIndex, _ authorities: AuthorityFile) throws(TLSError) {
        for lists in index.listed.values { try review(lists.all) }
        for (name, lists) in index.unlisted {
            for own in Dictionary(grouping: lists, by: \.keyID).values { try review(own) }
            guard !authorities.entries(withSubjectHash: name).isEmpty else { continue }
            for list in lists {
                warn(
                    list, "is not signed by the CA of that name in \(authorities.path)",
                    "add its signer there, or remove the CRL")
            }
        }
        if !index.listed.isEmpty { review(authorities, index) }
        warnings.sort()
        expiries.sort { ($0.path, $0.at) < ($1.path, $1.at) }
    }

    private mutating func warn(_ list: RevocationList, _ problem: String, _ remedy: String) {
        warnings.append("\(list.path): the CRL of \(list.issuerText) \(problem); \(remedy)")
    }

    /// Reviews the lists of one CA.
    private mutating func review(_ lists: [RevocationList]) throws(TLSError) {
        for list in lists {
            if let newer = lists.first(where: { $0.supersedes(list) }) {
                review(list, supersededBy: newer)
                continue
            }
            checkDates(of: list)
            if list.hasMisplacedRemoval {
                warn(
                    list, "is no delta, so its entries with the reason removeFromCRL revoke",
                    "issue it without them")
            }
            guard list.isDelta, !lists.contains(where: list.completes) else { continue }
            guard lists.contains(where: { !$0.isDelta }) else {
                throw TLSLoader.failure(
                    list.path, "the CRL of \(list.issuerText) is a delta, and needs a full CRL",
                    "add the CA's full CRL to revocationLists")
            }
            // A CA may give one number to a full list and to the delta of the same time.
            if lists.contains(where: { !$0.isDelta && $0.number == list.number }) { continue }
            warn(
                list, "is a delta to another full CRL, so revocations may be missing",
                "add the CA's latest full CRL")
        }
    }

    private mutating func review(_ list: RevocationList, supersededBy newer: RevocationList) {
        let count = list.serials.count {
            list.entry(for: $0) == .revoked && newer.entry(for: $0) == .absent
        }
        guard count > 0 else { return }
        warn(
            list, "still revokes \(count) certificates that a newer CRL in \(newer.path) omits",
            "to admit them, remove the older CRL")
    }

    private mutating func checkDates(of list: RevocationList) {
        let effect =
            list.isDelta
            ? "and later revocations may be missing from this delta"
            : "so the clients that it covers are refused"
        if list.dateError == X509_V_ERR_CRL_HAS_EXPIRED {
            warnings.append("\(list.path): the CRL has expired, \(effect); renew it and reload")
        } else if list.dateError != nil, !list.isDelta {
            warnings.append("\(list.path): the CRL is not valid yet, \(effect); check the clock")
        }
        guard let time = WallTime(list.nextUpdate) else { return }
        expiries.append(
            TLSContext.Expiry(
                path: list.path, subject: "CRL", at: time, noticeDays: Self.noticeDays))
    }

    /// Reports the CAs that admit nobody, and those of which only some certificates are revoked.
    private mutating func review(_ authorities: AuthorityFile, _ index: RevocationIndex) {
        let parents = Set(authorities.entries.compactMap(\.parent))
        var (withoutList, partlyRevoked) = ([String](), [String]())
        for (identity, entries) in Dictionary(grouping: authorities.entries, by: \.facts.identity) {
            let revoked = entries.count { entry in
                entry.parent.flatMap { index.listed[$0] }?.revoke(entry.certificate) == true
            }
            let subject = entries[0].facts.subject
            if (1..<entries.count).contains(revoked) { partlyRevoked.append(subject) }
            // A CA that clients send may be below this one, and have the list.
            if revoked == 0, index.unlisted.isEmpty, !parents.contains(identity),
                index.listed[identity]?.all.isEmpty == true
            {
                withoutList.append(subject)
            }
        }
        warn(
            withoutList, in: authorities, "have no CRL, so all their clients are refused",
            "add their CRLs to revocationLists")
        warn(
            partlyRevoked, in: authorities,
            "have both a revoked certificate and another, and either may decide for their clients",
            "remove the revoked certificate, or revoke all of them")
    }

    private mutating func warn(
        _ subjects: [String], in authorities: AuthorityFile, _ problem: String, _ remedy: String
    ) {
        guard !subjects.isEmpty else { return }
        let names = subjects.sorted().prefix(Self.namesMax).joined(separator: "; ")
        let rest = subjects.count > Self.namesMax ? "; ..." : ""
        warnings.append("\(authorities.path): some CAs (\(names)\(rest)) \(problem); \(remedy)")
    }
}
