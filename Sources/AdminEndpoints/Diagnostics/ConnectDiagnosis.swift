import APIModel
import Admin
import Base
import NodeAPI
import Policy

/// What `why` says about a client that is not connected: its bans, and its last refused CONNECT
/// or certificate.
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
        let refusals = responses.refusals.map(\.refusal)
        let tenant = query.receiver.tenant
        if request.configurationStore.tenants.isDeleted(tenant) {
            let text = "Its \(StoredDeletedTenant.refusal(for: tenant))."
            findings.append(Finding("tenantDeleted", .prevents, text))
        }
        let own = refusals.first { $0.tenant == tenant }
        // If the client has a session here, one in another tenant is a different client.
        let last = session == nil ? refusals.first : own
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
        let seen = max(session?.offlineSince ?? 0, try await lastSeen(query, last, request))
        if let last, last.lastAt >= seen {
            findings.append(Finding("connectRefused", .none, Self.describe(last)))
        } else if seen > 0, last != nil || query.topic.isEmpty {
            let text = "Its last connection was accepted, and ended at "
            findings.append(
                Finding("lastSeen", .none, text + "\(WallTime(milliseconds: seen).utcText)."))
        }
        (history.clientID, history.limit) = ([], AdminLimits.pageMax)
        let nameless = try await request.client.askEveryWorker(
            .refusals(history), skipping: responses.unreachable
        ).refusals
        let later = nameless.map(\.refusal).filter { $0.lastAt >= max(seen, last?.lastAt ?? 0) }
        let user = query.user ?? session?.user.text
        if let refusal = later.first(where: { Self.hasCertificate($0, of: user, query, request) }) {
            let text =
                "A TLS handshake with a certificate for the user '\(refusal.shownUser)' failed at "
                + "\(WallTime(milliseconds: refusal.lastAt).utcText) from \(refusal.peer): "
            findings.append(Finding("certificateRefused", .none, text + "\(refusal.shownReason)."))
            return
        }
        guard history.maySeeAllTenants else { return }
        if let address = query.address {
            addNameless(later.first { $0.address == address }, code: "addressRefused")
        } else if findings.isEmpty, query.topic.isEmpty {
            addNameless(later.first, code: "namelessRefusal")
        }
    }

    /// When the client's last accepted connection ended, or 0 if that is not known.
    private func lastSeen(
        _ query: WhyQuery, _ refusal: RecentRefusal?, _ request: AdminRequest
    ) async throws(Problem) -> UInt64 {
        var latest: UInt64 = 0
        for tenant in Set([query.receiver.tenant, refusal?.tenant ?? query.receiver.tenant]) {
            let name = AdminSessionName(tenant: tenant, clientID: query.receiver.clientID)
            let times = try await request.client.askEveryWorker(
                .lastSeen(name), skipping: responses.unreachable)
            for case (_, .time(let time)) in times.outcomes { latest = max(latest, time) }
        }
        return latest
    }

    /// Whether a handshake was refused for a certificate with the client's user. Such a refusal
    /// precedes CONNECT, so it has no client ID. Without a known user, the ID stands in for it.
    private static func hasCertificate(
        _ refusal: RecentRefusal, of user: String?, _ query: WhyQuery, _ request: AdminRequest
    ) -> Bool {
        guard refusal.event == EventKind.channelError.name, !refusal.user.isEmpty,
            refusal.tenant == query.receiver.tenant
        else { return false }
        let login = user ?? query.receiver.clientID.text
        let named = request.inspector.identity(
            login: login, in: refusal.tenant, clientID: "", address: nil)
        return ([login] + (named.tenant == refusal.tenant ? [named.user] : [])).contains {
            ExactName(String(shortening: Array($0.utf8))) == ExactName(refusal.user)
        }
    }

    /// Without a client ID or a certificate, only its address can identify a connection.
    private mutating func addNameless(_ refusal: RecentRefusal?, code: String) {
        guard let refusal else { return }
        let text =
            "A connection without a client ID, which may be this client, failed at "
            + "\(WallTime(milliseconds: refusal.lastAt).utcText) from \(refusal.peer): "
        findings.append(Finding(code, .none, text + "\(refusal.shownReason)."))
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
            ("tenantDeleted", "refused", "No: the tenant was deleted."),
            ("banned", "banned", "No: the client is banned."),
            ("storeUnavailable", "unknown", "Unknown: the session cannot be examined."),
            ("otherTenant", "notConnected", "The client has a session in another tenant."),
            ("certificateRefused", "refused", "The client's certificate was refused."),
            ("connectRefused", "refused", "The client is not connected. A CONNECT was refused."),
            ("addressRefused", "refused", "A connection from the client's address was refused."),
            ("lastSeen", "notConnected", "The client was connected, but is not connected now."),
        ]
        for (code, verdict, summary) in verdicts where findings.contains(where: { $0.code == code })
        {
            return (verdict, summary)
        }
        let isComplete = missing.unreachable.isEmpty && missing.outdated.isEmpty
        let rest =
            isComplete ? "No ban or refusal names it." : "A missing node may have refused it."
        return ("notConnected", "The client is not connected to this tenant. " + rest)
    }
}
