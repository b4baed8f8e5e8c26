import JSONCoding
import Policy

/// Decides whether `client=a+b` in a query means "a+b" or "a b".
///
/// A plus is a space if only that reading names something. The decision depends neither on the
/// cursor nor on the other conditions, so all pages of a list agree. The lookups run as the caller.
struct SpacedNames {
    private static let parameters = ["client", "publisher", "user", "prefix", "search"]
    private static let lists = [
        "sessions", "subscribers", "users", "drops", "refusals", "cluster/log",
    ].map { "/api/v1/" + $0 }
    private static let listsOfClients = ["/api/v1/sessions", "/api/v1/drops", "/api/v1/refusals"]

    let route: Route
    let request: AdminRequest
    /// All routes of the listener.
    let routes: [Route]

    func resolved() async throws(Problem) -> AdminRequest {
        var resolved = request
        for (index, (name, literal)) in request.target.query.enumerated() {
            guard let spaced = request.target.spaced[name], Self.parameters.contains(name),
                try await !exists(name, literal), try await exists(name, spaced)
            else { continue }
            resolved.target.query[index].value = spaced
        }
        return resolved
    }

    private func exists(_ name: String, _ value: String) async throws(Problem) -> Bool {
        if route.path == "/api/v1/bans" {
            return isBanned(name, value, in: try request.tenantOrCluster())
        }
        if route.path == "/api/v1/why" {
            return try await isKnown(name == "user" ? name : "client", value)
        }
        guard route.method == "GET", Self.lists.contains(route.path) else { return false }
        return try await isListed(name, value, by: route)
    }

    /// `why` is also asked about clients that could not connect.
    private func isKnown(_ name: String, _ value: String) async throws(Problem) -> Bool {
        let tenant = try request.tenant()
        if isBanned(name, value, in: tenant) || isBanned(name, value, in: nil) { return true }
        let lists =
            routes.filter { $0.method == "GET" && Self.listsOfClients.contains($0.path) }
        // It must also respond while a range is unavailable.
        for list in lists where (try? await isListed(name, value, by: list)) == true { return true }
        return name == "user" && request.configurationStore.snapshot.user(value, in: tenant) != nil
    }

    private func isBanned(_ name: String, _ value: String, in tenant: TenantName?) -> Bool {
        let target: StoredBan.Target = name == "user" ? .user(value) : .client(value)
        return request.configurationStore.snapshot.ban(target, in: tenant) != nil
    }

    /// Reads the list up to its first item. The request's deadline bounds that.
    private func isListed(_ name: String, _ value: String, by list: Route)
        async throws(Problem) -> Bool
    {
        var query = request.target.query.filter { ["tenant", "allTenants"].contains($0.name) }
        query += [(name, value), ("limit", "1")]
        var probe = request
        probe.target.query = query
        while .current < request.client.deadline {
            let body = try await list.handle(probe).body
            let page = try? JSONReader.decode(body)
            if page?["items"]?.list?.isEmpty == false { return true }
            guard let cursor = page?["cursor"]?.text else { return false }
            probe.target.query = query + [("cursor", cursor)]
        }
        throw Problem(.unknown)
    }
}
