import APIModel
import CommandLines

/// The argument that names a session.
struct SessionArgument: ParsableArguments {
    private static let suggestedTenantsMax = 10

    @Argument(help: ArgumentHelp(valueName: "client-id")) var clientID: String
    @OptionGroup var tenant: TenantOption

    func path() -> APIPath { tenant.add(to: APIPath("sessions", clientID)) }

    func path(_ part: String) -> APIPath { tenant.add(to: APIPath("sessions", clientID, part)) }

    /// The tenants that have this client ID, if it was not found in the default one.
    func otherTenants(after error: CtlError, _ client: APIClient) -> [String] {
        guard error.status == 404, tenant.tenant == nil, client.seesWholeCluster else { return [] }
        let path = APIPath("sessions").with(["allTenants": "true", "client": clientID])
        var (tenants, cursor) = (Set<String>(), String?.none)
        repeat {
            guard
                let page = try? client.send(.get, path.with(["cursor": cursor])).view(
                    Page<SessionBody>.self)
            else {
                return []
            }
            tenants.formUnion((page.items ?? []).map { $0.cell(\.tenant) })
            cursor = page.cursor
        } while cursor != nil && tenants.count < Self.suggestedTenantsMax
        return tenants.contains("default")
            ? [] : Array(tenants.sorted().prefix(Self.suggestedTenantsMax))
    }
}

/// A subcommand about one session. If that is in another tenant, the error names the tenant.
protocol SessionSubcommand: CtlSubcommand {
    var session: SessionArgument { get }
    func performOnSession(_ client: APIClient) throws(CtlError) -> CtlReport
}

extension SessionSubcommand {
    func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
        do {
            return try performOnSession(client)
        } catch {
            throw error.suggesting(session.otherTenants(after: error, client))
        }
    }
}

extension CtlError {
    func suggesting(_ tenants: [String]) -> CtlError {
        guard !tenants.isEmpty else { return self }
        let options = tenants.map { "--tenant " + $0 }.joined(separator: " or ")
        return CtlError(kind, "\(text); another tenant has this client ID: add \(options)")
    }
}
