import Base
import Broker
import Policy

/// What `why` says about a client that is not connected: its bans and its last refused CONNECT.
struct ConnectDiagnosis {
    private(set) var findings: [Finding] = []
    /// The refusals of the client ID. A key without a tenant gets those of all tenants, because a
    /// wrong user name also leads to a wrong tenant.
    let responses: ClusterResponses

    init(_ query: WhyQuery, _ session: AdminSession?, _ request: AdminRequest) async throws(Problem)
    {
        var history = HistoryQuery(tenant: request.caller.tenant)
        history.maySeeAllTenants = request.caller.tenant == nil
        (history.clientID, history.isExactID) = (query.receiver.clientID, true)
        responses = try await request.client.askEveryWorker(.refusals(history))
        guard session?.isOnline != true else { return }
        // A client that was connected after a refusal has overcome it.
        let open = responses.refusals.map(\.refusal).filter {
            $0.lastAt >= session?.offlineSince ?? 0
        }
        let tenant = query.receiver.tenant
        let own = open.first { $0.tenant == tenant }
        // If the client has a session here, one in another tenant is a different client.
        let last = session == nil ? open.first : own
        for refusal in own == last ? [own] : [own, last] {
            let client = request.inspector.identity(
                login: query.user ?? refusal?.user ?? session?.user.text ?? "",
                in: refusal?.tenant ?? tenant, clientID: query.receiver.clientID.text,
                address: query.address ?? refusal?.address)
            guard request.caller.tenant == nil || client.tenant == tenant else { continue }
            for text in request.describeBans(of: client) where !findings.map(\.text).contains(text)
            {
                findings.append(Finding("banned", .mayPrevent, text))
            }
        }
        if let last { findings.append(Finding("connectRefused", .none, Self.describe(last))) }
    }

    private static func describe(_ refusal: RecentRefusal) -> String {
        let user = refusal.user.isEmpty ? "without a user name" : "as user '\(refusal.shownUser)'"
        return "Its last refused CONNECT was at \(WallTime(milliseconds: refusal.lastAt).utcText), "
            + "from \(refusal.peer) \(user) in tenant '\(refusal.shownTenant)': "
            + "\(refusal.shownReason)."
    }

    /// The response to the question whether the client can connect, from all findings.
    static func verdict(
        _ findings: [Finding], _ missing: ClusterResponses
    ) -> (verdict: String, summary: String) {
        let verdicts = [
            ("connected", "connected", "Yes: the client is connected."),
            ("banned", "banned", "No: the client is banned."),
            ("storeUnavailable", "unknown", "Unknown: the session cannot be examined."),
            ("otherTenant", "notConnected", "The client has a session in another tenant."),
            ("connectRefused", "refused", "The client is not connected. A CONNECT was refused."),
        ]
        for (code, verdict, summary) in verdicts where findings.contains(where: { $0.code == code })
        {
            return (verdict, summary)
        }
        let isComplete = missing.unreachable.isEmpty && missing.outdated.isEmpty
        let rest =
            isComplete ? "No ban or refusal is known." : "A missing node may have refused it."
        return ("notConnected", "The client is not connected to this tenant. " + rest)
    }
}
