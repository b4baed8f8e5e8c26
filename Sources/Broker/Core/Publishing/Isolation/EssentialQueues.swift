import Base
import Inbox
import MQTT
import Policy

/// Decides whether a stored queue belongs to an essential subscriber.
///
/// A route names only the client ID or the group. The user of a persistent session must be queried
/// from its range, and is remembered here. Owned by one worker; bounded by
/// `IsolationLimits.usersPerTenant`.
struct EssentialQueues {
    private var users: [TenantSlot: [UInt64: (isEssential: Bool, at: Instant)]] = [:]

    /// Returns nil if that depends on the session's user, which is not known.
    func isEssential(
        _ clientID: some BidirectionalCollection<UInt8>, _ tenant: TenantSlot,
        _ names: borrowing EssentialSubscribers
    ) -> Bool? {
        let role = QueueRole(clientID)
        if role.isAlwaysEssential { return true }
        if names.isEmpty { return false }
        if role.hasMembers {
            // A group's inbox has the ID `\0$share/NAME/FILTER`.
            let name = clientID.drop { $0 != UInt8(ascii: "/") }.dropFirst()
            return names.contains(name.prefix { $0 != UInt8(ascii: "/") }, as: .group)
        }
        if names.contains(clientID, as: .client) { return true }
        guard names.hasNames(of: .user) else { return false }
        return users[tenant]?[SubscriberKey(tenant, clientID: clientID).hash]?.isEssential
    }

    /// Whether the remembered user is so old that the client ID may have a different one now.
    func isOutdated(_ key: SubscriberKey, now: Instant) -> Bool {
        users[key.tenant]?[key.hash].map { now - $0.at > IsolationLimits.userRenewal } ?? false
    }

    mutating func record(_ key: SubscriberKey, isEssential: Bool, now: Instant) {
        if users[key.tenant]?.count ?? 0 >= IsolationLimits.usersPerTenant { reset(key.tenant) }
        users[key.tenant, default: [:]][key.hash] = (isEssential, now)
    }

    mutating func reset(_ tenant: TenantSlot) { users[tenant] = nil }
}
