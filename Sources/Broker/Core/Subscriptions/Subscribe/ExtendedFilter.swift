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

    /// Returns nil if the filter is not valid. The group of an UNSUBSCRIBE need not exist any more.
    static func translate(
        _ filter: [UInt8], isSubscribe: Bool, _ tenant: UnsafeMutablePointer<TenantRecord>,
        _ configuration: StoredConfiguration?
    ) -> [UInt8]? {
        var whole = Array("$share/".utf8) + filter
        if tenant.pointee.settings.namesQueues, filter.starts(with: "$queue/".utf8) {
            let rest = filter.dropFirst("$queue/".utf8.count)
            let name = rest.prefix { $0 != UInt8(ascii: "/") }
            let group = configuration?.group(
                String(decoding: name, as: UTF8.self), in: tenant.pointee.name)
            let declared = Array((group?.record.subscription ?? "").utf8)
            whole = name == rest ? declared : Array("$share/".utf8) + rest
            if isSubscribe, whole != declared { return nil }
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
