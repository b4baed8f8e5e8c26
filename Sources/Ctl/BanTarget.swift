import APIModel
import Base
import JSONCoding
import Policy

/// The name that `apus ctl bans` is about, and who has that name in the cluster.
///
/// A search that fails or takes too many pages has no result, because it must not prevent a ban.
struct BanTarget {
    private static let pagesMax = 20
    /// The most clients or tenants that a search returns.
    private static let itemsMax = 1_000
    private static let shownMax = 10

    let kind: BansCommand.Kind
    let name: String
    let client: APIClient

    static func scope(_ tenant: String?) -> String {
        tenant.map { "tenant '\($0.printable)'" } ?? "all tenants"
    }

    /// The parts of a user name such as `acme/ann`.
    private var qualified: (tenant: String, user: String)? {
        guard kind == .user, let slash = name.firstIndex(of: "/"),
            let tenant = TenantName(String(name[..<slash]))
        else { return nil }
        return (tenant.text, String(name[slash...].dropFirst()))
    }

    /// The tenant that the command means if it names none.
    func standardTenant() -> String {
        let caller = try? client.caller()
        let prefix = caller?.tenantFromUsername == true ? qualified?.tenant : nil
        return caller?.tenant ?? prefix ?? "default"
    }

    /// Fails if a ban in `tenant` would miss, because only other tenants have the name.
    func requireNoMixUp(in tenant: String) throws(CtlError) {
        guard client.seesWholeCluster, holders(in: tenant)?.isEmpty == true,
            let others = holders(in: nil), !others.isEmpty, !others.contains(tenant)
        else { return }
        throw CtlError(
            .refused,
            "nothing is banned: \(Self.scope(tenant)) has no \(kind) \(name.printable), but these "
                + "tenants do: \(Self.list(others.sorted())); give --tenant NAME or --all-tenants")
    }

    /// A warning if other tenants have clients at the address, which a ban in `tenant` spares.
    func sparedTenants(beside tenant: String) -> [String] {
        guard kind == .address || kind == .network, client.seesWholeCluster,
            let others = holders(in: nil)?.subtracting([tenant]), !others.isEmpty
        else { return [] }
        return [
            "warning: the ban spares the clients of these tenants: \(Self.list(others.sorted())); "
                + "--all-tenants bans them too"
        ]
    }

    /// A sentence about the clients that a new ban disconnects. Nil stands for all tenants.
    func connectedClients(in tenant: String?) -> String? {
        guard let sessions = sessions(in: tenant, online: "true") else { return nil }
        guard !sessions.isEmpty else { return "No such client is connected." }
        let names = sessions.map {
            $0.cell(\.clientID) + (tenant == nil ? " (\($0.cell(\.tenant)))" : "")
        }
        return "Disconnected: \(Self.list(names.sorted()))."
    }

    /// Returns false if there is no such ban.
    func lift(in tenant: String?) throws(CtlError) -> Bool {
        do throws(CtlError) {
            try client.send(.delete, APIPath("bans").with([kind.rawValue: name, "tenant": tenant]))
            return true
        } catch {
            guard error.status == 404 else { throw error }
            return false
        }
    }

    private static func list(_ names: [String]) -> String {
        let shown = names.prefix(shownMax).joined(separator: ", ")
        guard names.count > shownMax else { return shown }
        let bound = names.count >= itemsMax ? "at least " : ""
        return "\(shown) and \(bound)\(names.count - shownMax) more"
    }

    /// The tenants in which a session or a stored user has the name.
    private func holders(in tenant: String?) -> Set<String>? {
        guard let sessions = sessions(in: tenant, online: nil) else { return nil }
        var tenants = Set(sessions.map { $0.cell(\.tenant) })
        guard kind == .user else { return tenants }
        for (owner, user) in readings(in: tenant) {
            // The list of all tenants takes no prefix. If it is too long, the sessions decide.
            let path = Self.path("users", in: owner).with(["prefix": owner == nil ? nil : user])
            let users = search(path, UserBody.self, where: { $0.name == user })
            if users == nil, tenant != nil { return nil }
            tenants.formUnion((users ?? []).map { $0.cell(\.tenant) })
        }
        return tenants
    }

    /// A ban of `acme/ann` matches a user of that name, and the user `ann` of `acme`.
    private func readings(in tenant: String?) -> [(tenant: String?, name: String)] {
        guard let qualified, tenant == nil || tenant == qualified.tenant else {
            return [(tenant, name)]
        }
        return [(tenant, name), (qualified.tenant, qualified.user)]
    }

    private func sessions(in tenant: String?, online: String?) -> [JSONView<SessionBody>]? {
        let condition = kind == .network ? "address" : kind.rawValue
        var found: [JSONView<SessionBody>] = []
        for (owner, value) in readings(in: tenant) {
            let path = Self.path("sessions", in: owner).with([condition: value, "online": online])
            guard let part = search(path, SessionBody.self, where: { _ in true }) else {
                return nil
            }
            found += part
        }
        return found
    }

    private static func path(_ list: String, in tenant: String?) -> APIPath {
        APIPath(list).with([
            "tenant": tenant, "allTenants": tenant == nil ? "true" : nil, "limit": "\(itemsMax)",
        ])
    }

    private func search<Item: ResponseBody>(
        _ path: APIPath, _: Item.Type, where isWanted: (JSONView<Item>) -> Bool
    ) -> [JSONView<Item>]? {
        var (found, cursor) = ([JSONView<Item>](), String?.none)
        for _ in 0..<Self.pagesMax {
            guard let page = try? client.send(.get, path.with(["cursor": cursor])),
                let items = try? page.items(of: Item.self)
            else { return nil }
            found += items.filter(isWanted)
            cursor = page["cursor"]?.text
            if cursor == nil || found.count >= Self.itemsMax { return found }
        }
        return nil
    }
}
