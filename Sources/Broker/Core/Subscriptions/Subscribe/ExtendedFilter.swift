import Policy

/// Translates EMQX's prefixes into shared subscriptions, in a tenant with `ExtendedTopics`.
///
/// ```
///   $exclusive/FILTER      $share/$exclusive/FILTER, a group of at most one member
///   $queue/FILTER          $share/$queue/FILTER
///   $queue/NAME[/FILTER]   the declared group NAME, with `QueuePrefix: named`
/// ```
enum ExtendedFilter {
    static let forms =
        "write $exclusive/FILTER or $queue/FILTER, without No Local; with "
        + "QueuePrefix=named, write $queue/NAME of a declared group"

    static func hasPrefix(_ filter: [UInt8]) -> Bool {
        filter.first == UInt8(ascii: "$")
            && (filter.starts(with: "$exclusive/".utf8) || filter.starts(with: "$queue/".utf8))
    }

    /// The subscription that a filter in UNSUBSCRIBE means. `QueuePrefix` or the declared groups
    /// may have changed since the client subscribed.
    static func subscription(
        _ filter: [UInt8], of session: SessionHandle, _ tenant: UnsafeMutablePointer<TenantRecord>,
        _ options: WorkerOptions
    ) -> [UInt8] {
        guard tenant.pointee.settings.extendedTopics, hasPrefix(filter) else { return filter }
        let held = session.pointee.cold?.share?.memberships.map(\.filter) ?? []
        let current = translate(filter, tenant, options) ?? filter
        guard !held.contains(current), filter.starts(with: "$queue/".utf8) else { return current }
        let share = Array("$share/".utf8)
        let rest = Array(filter.dropFirst("$queue/".utf8.count))
        return held.first { $0 == share + filter }
            ?? held.first { $0 == share + rest || SharedName($0)?.group.name == rest } ?? current
    }

    /// Returns nil if the filter is not valid.
    static func translate(
        _ filter: [UInt8], _ tenant: UnsafeMutablePointer<TenantRecord>, _ options: WorkerOptions
    ) -> [UInt8]? {
        var whole = Array("$share/".utf8) + filter
        if tenant.pointee.settings.namesQueues, filter.starts(with: "$queue/".utf8) {
            let rest = filter.dropFirst("$queue/".utf8.count)
            let name = rest.prefix { $0 != UInt8(ascii: "/") }
            let group = options.configurationStore?.snapshot.group(
                String(decoding: name, as: UTF8.self), in: tenant.pointee.name)
            let declared = Array((group?.record.subscription ?? "").utf8)
            whole = name == rest ? declared : Array("$share/".utf8) + rest
            if whole != declared { return nil }
        }
        guard let inner = SharedName(whole)?.filter, !SharedName.hasPrefix(inner),
            !hasPrefix(inner), !ReplayFilter.hasPrefix(inner)
        else { return nil }
        return whole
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
