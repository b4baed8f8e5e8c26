import APIModel
import Admin
import Base
import Inbox
import MQTT
import NodeAPI
import Policy

/// Tells an operator what a tenant's new value of `MountPoints` does. The value is already stored,
/// so nothing here fails the request.
struct MountPointChange {
    /// Persistent sessions, and how many of them have queued messages.
    private struct Count {
        var sessions = 0
        var withMessages = 0

        mutating func add(_ session: AdminSession) {
            sessions += 1
            if session.queuedMessages > 0 { withMessages += 1 }
        }

        var text: String { "\(sessions), of which \(withMessages) with queued messages" }
    }

    private let tenant: TenantName
    private let old, new: [MountRule]
    private let named: MountedListeners

    init(of tenant: TenantName, from old: String, to new: String) {
        self.tenant = tenant
        self.old = MountRule.list(old) ?? []
        self.new = MountRule.list(new) ?? []
        named = MountedListeners(new)
    }

    func warnings(_ client: AdminClient) async -> [String] {
        let listeners = (try? await ClusterListeners(client))?.names ?? []
        let lifted = "MountPoints is now empty, so no prefix confines the tenant's clients"
        return (!old.isEmpty && new.isEmpty ? [lifted] : [])
            + named.warnings(among: listeners, of: "the cluster")
            + (await moves(listeners: listeners.isEmpty ? [""] : Array(listeners), client))
    }

    private func moves(listeners: [String], _ client: AdminClient) async -> [String] {
        var (certain, possible) = (Count(), Count())
        let isComplete = await forEachPersistentSession(client) { session in
            let moves = outcomes(of: session, listeners: listeners)
            if moves == [true] {
                certain.add(session)
            } else if moves.contains(true) {
                possible.add(session)
            }
        }
        let isActive = (try? await client.activeVersion())?.movesMountPoints != false
        let time = "at their next connection" + (isActive ? "" : " after 'cluster finalize'")
        let subject = "persistent sessions that"
        var warnings: [String] = []
        if certain.sessions > 0 {
            warnings.append("\(subject) will move to another prefix \(time): \(certain.text)")
        }
        if possible.sessions > 0 {
            warnings.append(
                "\(subject) may move \(time), depending on their listener: \(possible.text)")
        }
        if certain.withMessages + possible.withMessages > 0 {
            warnings.append("a session that moves gets no queued message outside its new prefix")
        }
        if certain.sessions + possible.sessions > 0, await mayHaveGroupBacklogs(client) {
            warnings.append(
                "a shared group that is not declared drops its queued messages an hour after its "
                    + "last member has moved")
        }
        if !isComplete {
            warnings.append("not all persistent sessions were counted in time, so more may move")
        }
        return warnings
    }

    /// True also if a range has failed, or `DataLimits.bulkTime` has passed.
    private func mayHaveGroupBacklogs(_ client: AdminClient) async -> Bool {
        let end = client.limit(DataLimits.bulkTime)
        let limited = client.limited(to: end - Instant.current)
        var list = AdminList(tenant: tenant)
        list.limit = AdminLimits.pageMax
        while Instant.current < end {
            let result = await limited.result { [list] in $0.groups(list, $1) }
            guard let (groups, cursor) = try? result.get(),
                groups.allSatisfy({ $0.queuedMessages == 0 })
            else { return true }
            if cursor.isEmpty { return false }
            list.cursor = cursor
        }
        return true
    }

    /// Whether the session moves, for each listener that its client may use. A list of sessions
    /// names no listener, but those that explain the session's prefix are the likely ones.
    private func outcomes(of session: AdminSession, listeners: [String]) -> Set<Bool> {
        let principal = Principal(tenant: tenant, user: session.user.text)
        let clients = listeners.map {
            ClientIdentity(principal, clientID: session.clientID.text, address: nil, listener: $0)
        }
        let likely = clients.filter { Self.prefix(of: $0, by: old) == session.mountPoint }
        let prefixes = (likely.isEmpty ? clients : likely).compactMap {
            Self.prefix(of: $0, by: new)
        }
        return Set(prefixes.map { $0 != session.mountPoint })
    }

    /// Empty without a mount point, and nil if the client is refused.
    private static func prefix(of client: ClientIdentity, by rules: [MountRule]) -> [UInt8]? {
        guard let rule = rules.first(where: { $0.applies(to: client) }) else { return [] }
        return rule.mountPoint(of: client)?.prefix
    }

    /// Returns false if a range has failed, or `DataLimits.bulkTime` has passed.
    private func forEachPersistentSession(_ client: AdminClient, _ body: (AdminSession) -> Void)
        async -> Bool
    {
        let end = client.limit(DataLimits.bulkTime)
        let limited = client.limited(to: end - Instant.current)
        var list = AdminList(tenant: tenant)
        list.limit = AdminLimits.pageMax
        while Instant.current < end {
            guard let page = try? await limited.call({ [list] in $0.storedSessions(list, $1) })
            else { return false }
            for session in page.sessions where session.isStored { body(session) }
            if page.cursor.isEmpty { return true }
            list.cursor = page.cursor
        }
        return false
    }
}
