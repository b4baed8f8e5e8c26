import Base
import Policy

/// A stored API key.
package struct KeyBody: ResponseBody {
    package let name: String
    package let role: APIRole
    package let tenant: String?
    package let createdAt: UInt64
    package let expiresAt, lastUsedAt: UInt64?
    package let expired: Bool?
    package let revision: UInt64
    package var key: String?
    package var warnings: [String]?

    package init(_ stored: StoredAPIKey, _ revision: UInt64, now: WallTime) {
        name = stored.name
        role = stored.role
        tenant = stored.tenant?.text
        createdAt = stored.createdAt.milliseconds
        expiresAt = stored.expiresAt?.milliseconds
        lastUsedAt = stored.lastUsedAt?.milliseconds
        expired = stored.isExpired(at: now) ? true : nil
        self.revision = revision
    }
}

/// An API key to create.
package struct KeyRequestBody: Decodable {
    package var name: String
    package var role: APIRole
    package var tenant: String?
    package var sha256: String?
    package var durationSeconds, expiresAt: Int?
}
