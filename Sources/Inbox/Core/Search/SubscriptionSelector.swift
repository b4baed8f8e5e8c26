import Base
import MQTT

/// Selects some of a session's subscriptions in a search.
///
/// ```
///   kind u8 (1 all, 2 filter, 3 topic) | text s16
/// ```
package enum SubscriptionSelector: Equatable, Sendable {
    case all
    /// The subscription with exactly this filter, including any `$share/group/` prefix.
    case filter([UInt8])
    /// The subscriptions, shared or not, that match this topic.
    case topic([UInt8])

    /// Whether the subscription with this validated filter is selected.
    package func selects(_ subscribed: [UInt8]) -> Bool {
        switch self {
        case .all: return true
        case .filter(let filter): return subscribed == filter
        case .topic(let topic):
            return subscribed.withRawSpan { bytes in
                var part = ByteRange(whole: bytes)
                if subscribed.first == UInt8(ascii: "$"),
                    let parsed = try? TopicFilter.parse(bytes, part, .protocolLimits)
                {
                    part = parsed.filter
                }
                return topic.withRawSpan {
                    TopicMatch.matches(bytes, part, topic: $0, ByteRange(whole: $0))
                }
            }
        }
    }

    /// The kind byte and the text of the encoding. Kind 0 stands for no selector.
    package var fields: (kind: UInt8, text: [UInt8]) {
        switch self {
        case .all: (1, [])
        case .filter(let filter): (2, filter)
        case .topic(let topic): (3, topic)
        }
    }

    /// Returns nil for an unknown kind.
    package init?(kind: UInt8, text: [UInt8]) {
        switch kind {
        case 1: self = .all
        case 2: self = .filter(text)
        case 3: self = .topic(text)
        default: return nil
        }
    }
}
