import Base
import MQTT

/// One entry of the setting `AutoSubscribe`: `commands/%c/# qos=1 nl=1 rap=1 rh=2`.
package struct AutoSubscription: Sendable {
    /// Bounds the subscriptions that one CONNECT causes.
    static let countMax = 20

    package let text: String
    /// Without `qos=`, these have QoS 0.
    package let options: SubscriptionOptions
    /// If false, a persistent session's new subscription gets QoS 1.
    package let hasQoS: Bool

    package var filter: ClientTopicTemplate { ClientTopicTemplate(text) }

    /// Returns nil if an entry is not valid. Entries are separated by commas.
    package static func list(_ text: String) -> [AutoSubscription]? {
        let entries = text.split(separator: ",")
        let list = entries.compactMap { AutoSubscription(String($0).trimmed) }
        return list.count == entries.count && list.count <= countMax ? list : nil
    }

    private init?(_ entry: String) {
        var words = entry.split(separator: " ", omittingEmptySubsequences: false)
        var values: [Substring: UInt8] = [:]
        while words.count > 1, let pair = words.last?.split(separator: "="), pair.count == 2 {
            guard let most = ["qos": 2, "nl": 1, "rap": 1, "rh": 2][pair[0]],
                let value = UInt8(pair[1]), value <= most
            else { return nil }
            values[pair[0]] = value
            words.removeLast()
        }
        text = words.joined(separator: " ").trimmed
        hasQoS = values["qos"] != nil
        // A resumed session that has the subscription gets no retained messages again.
        options = SubscriptionOptions(
            maximumQoS: QoS(rawValue: values["qos"] ?? 0) ?? .atMostOnce,
            noLocal: values["nl"] == 1,
            retainAsPublished: values["rap"] == 1,
            retainHandling: values["rh"] == 2 ? .doNotSend : .sendIfNew)
        guard let sample = filter.sample, TopicFilter.isValid(sample),
            !options.noLocal
                || sample.withRawSpan({ SharedPrefix.find($0, ByteRange(whole: $0)) == nil })
        else { return nil }
    }
}
