import Base
import MQTT

/// Replaces the mount point in the filters of a session. An empty prefix stands for none.
///
/// ```
///   OLD/cmd                    ->  NEW/cmd
///   $share/GROUP/OLD/cmd       ->  $share/GROUP/NEW/cmd
///   $replay/NAME/START/+/OLD/# ->  $replay/NAME/START/+/NEW/#
/// ```
/// Replicas apply attach commands with this rule, so a change of it needs a cluster version.
struct FilterMove {
    /// Nil if the session has no record of a prefix, as after an import. Its filters then get the
    /// new prefix unless they have it already.
    let old: [UInt8]?
    let new: [UInt8]
    /// See `StoredLogin.hadOtherMountPoint`. Filters may then have the new prefix already.
    let hadOtherMountPoint: Bool

    var changesPrefix: Bool { old ?? [] != new }

    /// Returns nil if the subscription stays as it is.
    func moved(_ subscription: StoredSubscription) -> StoredSubscription? {
        let prefix = TopicPrefix(of: subscription.filter)
        let isShared = prefix?.isShared == true
        let filter = moved(subscription.filter, behindLevels: isShared ? 2 : 0)
        // Without its prefix, `OLD/$share/g/x` would turn into a member of a group.
        guard let filter, isShared || TopicPrefix(of: filter)?.isShared != true else { return nil }
        // The operator has vouched for the old filter only, so the new one is authorized as usual.
        return StoredSubscription(
            filter: filter, options: subscription.options & ~StoredSubscription.apiMark,
            subscriptionID: subscription.subscriptionID)
    }

    /// Returns nil if the replay stays as it is. It keeps its position in the stream.
    func moved(_ replay: StoredReplay) -> StoredReplay? {
        var whole = replay.subscription.filter
        let isShort = TopicPrefix(of: whole) == .stream
        // `$stream/NAME` stands for `$stream/NAME/#`.
        if isShort, TopicPrefix.stream.split(whole, levels: 1).count == 1 { whole += "/#".utf8 }
        guard let filter = moved(whole, behindLevels: isShort ? 2 : 4) else { return nil }
        var moved = replay
        moved.subscription.filter = filter
        moved.subscription.options &= ~StoredSubscription.apiMark
        return moved
    }

    /// Returns nil if the filter is outside the old prefix, or would be too long for MQTT.
    private func moved(_ filter: [UInt8], behindLevels count: Int) -> [UInt8]? {
        let levels = filter.split(
            separator: UInt8(ascii: "/"), maxSplits: count, omittingEmptySubsequences: false)
        guard levels.count == count + 1 else { return nil }
        let inner = Array(levels[count])
        // A filter with a longer new prefix also lies below the old one.
        let mayHaveNew = old.map { hadOtherMountPoint && $0.count < new.count } ?? true
        guard old.map({ MountPoint($0).contains(inner) }) != false,
            !mayHaveNew || !MountPoint(new).contains(inner)
        else { return nil }
        let result = Array(filter.dropLast(inner.count)) + new + inner.dropFirst(old?.count ?? 0)
        return result.count <= UInt16.max ? result : nil
    }

    /// The subscriptions after the move. If one lands on a filter that stays, the higher QoS wins.
    func applied(to subscriptions: [StoredSubscription]) -> [StoredSubscription] {
        let targets = subscriptions.map(moved)
        var result = zip(subscriptions, targets).filter { $1 == nil }.map(\.0)
        let staying = Dictionary(
            uniqueKeysWithValues: result.enumerated().map { (ByteKey($1.filter), $0) })
        for case let target? in targets {
            guard let position = staying[ByteKey(target.filter)] else {
                result.append(target)
                continue
            }
            if target.maximumQoS > result[position].maximumQoS { result[position] = target }
        }
        return result
    }
}

extension StoredSubscription {
    /// The filter that will become `filter` when a session moves from the prefix `stored` to that
    /// of its connection, which could not move it yet. Nil if there can be none.
    package static func unmovedFilter(of filter: [UInt8], stored: [UInt8], connection: [UInt8])
        -> [UInt8]?
    {
        let back = FilterMove(old: connection, new: stored, hadOtherMountPoint: false)
        let forth = FilterMove(old: stored, new: connection, hadOtherMountPoint: true)
        guard back.changesPrefix, let old = back.moved(Self(filter: filter, options: 0)) else {
            return nil
        }
        return forth.moved(old)?.filter == filter ? old.filter : nil
    }

    fileprivate var maximumQoS: QoS { SubscriptionOptions(rawValue: options).maximumQoS }
}
