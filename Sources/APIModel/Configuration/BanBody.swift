import JSONCoding
import Policy

/// A stored ban.
package struct BanBody: ResponseBody {
    /// The connections for which the broker has made a ban.
    package struct Flapping: ResponseBody {
        package let user: String
        package let address: String?
    }

    package var client, user, address, network, certificate: String?
    package let tenant: String?
    package let expiresAt: UInt64?
    package let reason: String?
    package let locked, noWill: Bool?
    package let flapping: Flapping?
    package let revision: UInt64
    package var warnings: [String]?

    package init(_ ban: StoredBan, _ revision: UInt64) {
        switch ban.target {
        case .client(let name): client = name
        case .user(let name): user = name
        case .network(let banned) where banned.prefixCount == 128: address = "\(banned.address)"
        case .network(let banned): network = banned.description
        case .certificate(let fingerprint): certificate = fingerprint.description
        }
        tenant = ban.tenant?.text
        expiresAt = ban.until == .distantFuture ? nil : ban.until.milliseconds
        reason = ban.reason.isEmpty ? nil : ban.reason
        locked = ban.isLocked ? true : nil
        noWill = ban.discardsWills ? true : nil
        flapping = ban.origin.map { Flapping(user: $0.user, address: $0.address.nonEmpty) }
        self.revision = revision
    }
}

/// A ban to store.
package struct BanRequestBody: Decodable {
    package var client, user, address, network, certificate, tenant, reason: String?
    package var durationSeconds, expiresAt: Int?
    package var locked, noWill: Bool?

    /// Takes the target from a query.
    package init(query: (String) -> String?) {
        client = query("client")
        user = query("user")
        address = query("address")
        network = query("network")
        certificate = query("certificate")
    }
}

/// Bans to store.
package struct BanImportBody: Decodable {
    package var bans: [BanRequestBody]
}
