import Base
import Policy

/// Selects the newest drops or refusals of a worker.
package struct HistoryQuery: Equatable, Sendable, WireRecord {
    /// Nil for all tenants.
    package var tenant: TenantName?
    /// False for a tenant's key, which sees no refusal that may belong to another tenant.
    package var maySeeAllTenants = false
    /// The start of the client ID, or with `isExactID` all of it.
    package var clientID: [UInt8] = []
    package var isExactID = false
    package var limit = DiagnosticLimits.dropsShown

    package init(tenant: TenantName?) { self.tenant = tenant }

    /// Returns a test for a tenant's name, a shortened client ID, and the hash of the whole ID.
    package func matcher() -> (_ tenant: String, _ clientID: String, _ hash: UInt64) -> Bool {
        let (whole, start) = (
            BucketHash.hash(clientID), clientID.prefix(DiagnosticLimits.nameBytes)
        )
        return { name, text, hash in
            guard tenant.map({ $0.text == name }) ?? maySeeAllTenants else { return false }
            return isExactID ? hash == whole : text.utf8.starts(with: start)
        }
    }

    package static var blank: Self { Self(tenant: nil) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&tenant)
        wire.field(&maySeeAllTenants)
        wire.bytes16(&clientID)
        wire.field(&isExactID)
        wire.field(&limit)
    }
}
