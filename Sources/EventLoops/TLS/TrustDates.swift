import CLinux
import COpenSSL

/// The times at which a listener's CAs and CRLs become valid or expire, in seconds since 1970.
///
/// With the same files, only such a time can change the result of a verification. It can also
/// change the chain, because OpenSSL prefers the certificate of a CA that is valid now. All CAs and
/// CRLs on any path of names therefore count, and not only those that were used.
struct TrustDates {
    /// The CAs with one subject, and the CRLs that name it as their issuer.
    private struct Namesakes {
        var dates: [UInt32] = []
        /// The hashes of the names of those CAs' issuers.
        var issuers: Set<UInt> = []
    }

    /// By the hash of the name.
    private var byName: [UInt: Namesakes] = [:]

    /// The clock with which OpenSSL compares dates. It can lag behind `System.wallTime`.
    static var now: UInt32 { UInt32(clamping: time(nil)) }

    init(_ authorities: [OpaquePointer], _ lists: [RevocationList]) {
        for authority in authorities {
            let name = X509_subject_name_hash(authority)
            byName[name, default: Namesakes()].dates += Self.dates(of: authority)
            byName[name]?.issuers.insert(X509_issuer_name_hash(authority))
        }
        for list in lists {
            let dates = [list.lastUpdate, list.nextUpdate].compactMap(Self.seconds)
            byName[list.issuerHash, default: Namesakes()].dates += dates
        }
    }

    /// The period around `now` in which the verification of `chain` keeps its result. `sent` are
    /// all certificates that the client has sent.
    func period(around now: UInt32, chain: [OpaquePointer], sent: [OpaquePointer]) -> Range<UInt32>
    {
        var dates = (chain + sent).flatMap(Self.dates)
        var pending = chain.map { X509_issuer_name_hash($0) }
        var visited: Set<UInt> = []
        while let name = pending.popLast() {
            guard visited.insert(name).inserted, let namesakes = byName[name] else { continue }
            dates += namesakes.dates
            pending += namesakes.issuers
        }
        var (start, end) = (UInt32.min, UInt32.max)
        for date in dates {
            if date <= now { start = max(start, date) } else { end = min(end, date) }
        }
        return start..<end
    }

    private static func dates(of certificate: OpaquePointer) -> [UInt32] {
        [X509_get0_notBefore(certificate), X509_get0_notAfter(certificate)].compactMap(seconds)
    }

    private static func seconds(_ date: UnsafePointer<ASN1_TIME>?) -> UInt32? {
        var parts = tm()
        guard let date, ASN1_TIME_to_tm(date, &parts) == 1 else { return nil }
        return UInt32(clamping: timegm(&parts))
    }
}
