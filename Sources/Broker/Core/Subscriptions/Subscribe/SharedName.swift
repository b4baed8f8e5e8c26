import Base
import Dist
import Inbox
import MQTT

/// A parsed shared subscription filter: `$share/group/filter` or `$oshare/group/filter`. The
/// initializer returns nil for any other filter, and expects the filter to be validated already.
package struct SharedName {
    package let group: RouteGroup
    package let filter: [UInt8]

    /// Whether a filter starts as a shared subscription does. It need not be valid.
    static func hasPrefix(_ filter: [UInt8]) -> Bool {
        filter.first == 0x24 && TopicPrefix(of: filter)?.isShared == true
    }

    package init?(_ whole: [UInt8]) {
        guard whole.first == 0x24 else { return nil }
        let parsed = whole.withRawSpan { bytes -> TopicFilter? in
            let part = ByteRange(offset: 0, count: bytes.byteCount)
            return try? TopicFilter.parse(bytes, part, .protocolLimits)
        }
        guard let parsed else { return nil }
        let kind: GroupKind
        switch parsed.share {
        case .none: return nil
        case .unordered: kind = .unordered
        case .ordered: kind = .ordered
        }
        group = RouteGroup(kind: kind, name: Array(whole[parsed.group.range]))
        filter = Array(whole[parsed.filter.range])
    }

    /// The group's inbox.
    package func inbox(_ tenant: [UInt8]) -> SessionName {
        let share =
            switch group.kind {
            case .unordered: "$share"
            case .ordered: "$oshare"
            }
        return SessionName(
            tenant: tenant,
            clientID: InboxKeys.groupID(share: share, group: group.name, filter: filter))
    }
}
