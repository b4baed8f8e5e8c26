import APIModel
import Base
import JSONCoding
import Policy

extension APIClient {
    /// Reads the users of one tenant as records of an export.
    func forEachUser(of tenant: TenantName, _ body: (JSONValue) -> Void) throws(CtlError) {
        try forEachPage(.post, APIPath("export", "users").with(["tenant": tenant.text])) { items in
            for item in items { body(item.setting("kind", to: .text(RecordKind.users.rawValue))) }
        }
    }

    /// The records that these users would replace. Only the export of a whole tenant has hashes,
    /// so it is read only if one of the users exists.
    func storedVersions(of users: [StoredUser]) throws(CtlError) -> [JSONValue] {
        func name(_ item: JSONValue) -> ExactName { ExactName(item.view(UserBody.self).name ?? "") }
        var found: [JSONValue] = []
        for (tenant, users) in Dictionary(grouping: users, by: \.tenant) {
            let names = Set(users.map { ExactName($0.name) })
            for user in users {
                let path = APIPath("users").with([
                    "tenant": tenant.text, "prefix": user.name, "limit": "1",
                ])
                guard
                    try send(.get, path).items(of: UserBody.self).map({ name($0.json) }) == [
                        ExactName(user.name)
                    ]
                else {
                    continue
                }
                try forEachUser(of: tenant) { if names.contains(name($0)) { found.append($0) } }
                break
            }
        }
        return found
    }

    /// The tenant's use of `TotalStoredRecordBytes`. Nil if the node does not report it.
    func storedRecordBytes(of tenant: TenantName) throws(CtlError) -> Int? {
        let quotas = try current(APIPath("tenants", tenant.text, "usage"))?.view(
            TenantUsageBody.self
        ).quotas
        return quotas?.first { $0.name == "TotalStoredRecordBytes" }?.used
    }
}
