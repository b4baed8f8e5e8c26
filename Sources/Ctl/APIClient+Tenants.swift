import APIModel
import Base

/// Any name is a valid tenant, so a mistyped one would otherwise go unnoticed.
extension APIClient {
    private static let comparedTenantsMax = 1_000

    /// A warning if the tenant has no record, session or connection. Ask before a change gives it
    /// a record.
    func warnings(ifUnknown tenant: String?) throws(CtlError) -> [String] {
        guard let tenant, !tenant.isEmpty else { return [] }
        do {
            try send(.get, APIPath("tenants", tenant))
        } catch {
            guard let status = error.status else { throw error }
            guard status == 404 else { return [] }
            return [
                "warning: tenant '\(tenant)' is unknown so far" + (question(about: tenant) ?? "")
            ]
        }
        return []
    }

    /// The end of a sentence that suggests another tenant with a similar name.
    func question(about tenant: String) -> String? {
        let path = APIPath("tenants").with(["limit": "\(Self.comparedTenantsMax)"])
        let names = ((try? send(.get, path).items(of: TenantBody.self)) ?? []).map {
            $0.cell(\.name)
        }
        return EditDistance.closest(to: tenant, in: names.filter { $0 != tenant })
            .map { "; did you mean '\($0)'?" }
    }
}
