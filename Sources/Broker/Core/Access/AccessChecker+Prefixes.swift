import Base
import MQTT
import Policy

/// Applies a tenant's `TopicSyntax`.
extension AccessChecker {
    func syntax(of tenant: TenantSlot) -> TopicSyntax {
        let record = services.tenants[tenant]
        return TopicSyntax(
            record.pointee.name, record.pointee.settings,
            services.options.configurationStore?.snapshot)
    }

    func syntax(of tenant: TenantName) -> TopicSyntax {
        TopicSyntax(
            tenant, services.tenants.settings(for: tenant),
            services.options.configurationStore?.snapshot)
    }

    /// A member's filter as the rules see it.
    func parsedFilter(of membership: GroupMembership, _ session: SessionHandle) -> ParsedTopic {
        let parsed =
            membership.restriction.parsedFilter
            ?? syntax(of: session.pointee.tenant).parse(sharedName: membership.filter)
        membership.restriction.parsedFilter = parsed
        return parsed
    }

    /// Whether the rules have been found to refuse the shared subscription in this slot.
    @inline(__always)
    func isRevokedMember(_ session: SessionHandle, slot: UInt32) -> Bool {
        session.pointee.flags.contains(.checksDelivery)
            && session.pointee.cold?.share?.isRevoked(slot: slot) == true
    }

    /// Tells the operator once that a client uses a prefix which its tenant lacks.
    @discardableResult
    func allowsExtendedTopic(_ name: some Collection<UInt8>, _ session: SessionHandle) -> Bool {
        if services.tenants[session.pointee.tenant].pointee.settings.extendedTopics { return true }
        guard services.events.isFirstExtendedTopic(of: session.pointee.tenant) else { return false }
        let topic = String(decoding: name, as: UTF8.self)
        services.report(.distError, session, because: .extendedTopicsOff) {
            .dist(.distError(topic: topic, messages: 0, code: "ordinaryTopic"))
        }
        return false
    }

    /// The subscription that a filter in UNSUBSCRIBE means. `QueuePrefix` or the declared groups
    /// may have changed since the client subscribed.
    func subscription(meantBy filter: [UInt8], _ session: SessionHandle) -> [UInt8] {
        guard services.tenants[session.pointee.tenant].pointee.settings.extendedTopics,
            let prefix = TopicPrefix(of: filter), prefix.isGroupAlias
        else { return filter }
        let held = session.pointee.cold?.share?.memberships.map(\.filter) ?? []
        let parsed = try? syntax(of: session.pointee.tenant).parse(filter: filter)
        let current = parsed?.sharedName ?? filter
        guard !held.contains(current), prefix == .queue else { return current }
        let share = TopicPrefix.share.bytes
        let rest = Array(filter.dropFirst(prefix.bytes.count))
        return held.first { $0 == share + filter }
            ?? held.first { $0 == share + rest || SharedName($0)?.group.name == rest } ?? current
    }
}

extension TenantRegistry {
    /// Whether a filter is the translation of `$exclusive/`.
    func isExclusive(_ filter: [UInt8], _ slot: TenantSlot) -> Bool {
        self[slot].pointee.settings.extendedTopics && filter.starts(with: "$share/$exclusive/".utf8)
    }

    /// The most members that the group of this filter may have.
    func membersMax(_ filter: [UInt8], _ slot: TenantSlot) -> UInt32 {
        isExclusive(filter, slot)
            ? 1 : UInt32(clamping: self[slot].pointee.settings.sharedGroupMembersMax)
    }
}
