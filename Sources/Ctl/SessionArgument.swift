import APIModel
import CommandLines
import Policy

/// The argument that names a session.
struct SessionArgument: ParsableArguments {
    private static let suggestedTenantsMax = 10

    @Argument(help: ArgumentHelp(valueName: "client-id")) var clientID: String
    @OptionGroup var tenant: TenantOption

    func path() -> APIPath { tenant.add(to: APIPath("sessions", clientID)) }

    func path(_ part: String) -> APIPath { tenant.add(to: APIPath("sessions", clientID, part)) }

    /// Adds to the error of a request about this session what the user may have meant.
    func explained(_ error: CtlError, _ client: APIClient) -> CtlError {
        let tenants = otherTenants(after: error, client)
        guard tenants.isEmpty, error.status == 404, tenant.tenant == nil,
            let (head, tail) = clientID.cut(at: "/"), TenantName(head) != nil, !tail.isEmpty
        else { return error.suggesting(tenants) }
        return CtlError(
            error.kind,
            "\(error.text); a client ID does not name its tenant, so try: "
                + "--tenant \(head) \(tail.printable)"
        )
    }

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
            throw session.explained(error, client)
        }
    }
}

extension CtlError {
    fileprivate func suggesting(_ tenants: [String]) -> CtlError {
        guard !tenants.isEmpty else { return self }
        let options = tenants.map { "--tenant " + $0 }.joined(separator: " or ")
        return CtlError(kind, "\(text); another tenant has this client ID: add \(options)")
    }
}
