import Base
import MQTT
import NodeAPI
import Policy

/// Compares a session's subscriptions with a topic, for `why`.
struct SubscriptionMatch {
    /// The most bytes of filters that one request examines.
    static let filterBytesMax = 16 << 20
    /// The edit distance is computed only for this many of the most similar filters.
    private static let finalistsMax = 16

    private typealias Levels = [ArraySlice<UInt8>]

    private let subscriptions: [AdminSubscription]
    private let matching: [AdminSubscription]
    private let topic: Levels

    init(_ subscriptions: [AdminSubscription], topic: [UInt8]) {
        self.subscriptions = subscriptions
        self.topic = Self.split(topic)
        matching = subscriptions.filter { subscription in
            Self.plain(subscription.filter).withUnsafeBytes { filter in
                topic.withUnsafeBytes { TopicMatch.matches(filter: filter, topic: $0) }
            }
        }
    }

    /// The matching subscription that gives the strongest guarantee: one that is not shared, and
    /// then the one with the highest QoS.
    func best(isOwnMessage: Bool) -> AdminSubscription? {
        func rank(_ subscription: AdminSubscription) -> UInt8 {
            (Self.isShared(subscription.filter) ? 0 : 3) + subscription.options.maximumQoS.rawValue
        }
        return matching.filter { !isOwnMessage || !$0.options.noLocal }.max { rank($0) < rank($1) }
    }

    static func isShared(_ filter: [UInt8]) -> Bool { plain(filter).count != filter.count }

    /// The filter without the prefix and the name of a shared group.
    private static func plain(_ whole: [UInt8]) -> [UInt8] {
        let parsed = whole.withRawSpan {
            try? TopicFilter.parse($0, ByteRange(whole: $0), .protocolLimits)
        }
        return parsed.map { Array(whole[$0.filter.range]) } ?? whole
    }

    private static func split(_ name: [UInt8]) -> Levels {
        name.split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false)
    }

    // MARK: The nearest filter

    /// Says that no filter matches, which one is nearest, and where it differs.
    var mismatchText: String {
        guard let nearest else { return "It has no subscriptions." }
        let filter = "'\(String(shortening: nearest))'"
        let start =
            subscriptions.count == 1
            ? "Its only subscription, \(filter), does not match"
            : "None of its \(subscriptions.count) subscriptions matches. The nearest is \(filter)"
        let levels = Self.split(Self.compared(nearest))
        if ParsedTopic(replay: nearest) != nil, filledIn(levels) == topic {
            return "\(start): it replays a stream that does not keep the topic."
        }
        return "\(start): \(difference(levels))."
    }

    /// The part of a filter that describes the original topics.
    private static func compared(_ whole: [UInt8]) -> [UInt8] {
        ParsedTopic(replay: whole)?.inner ?? plain(whole)
    }

    private var nearest: [UInt8]? {
        let ranked = subscriptions.map { subscription in
            let filled = filledIn(Self.split(Self.compared(subscription.filter)))
            let (text, wanted) = (Self.joined(filled), Self.joined(topic))
            let common =
                zip(text, wanted).prefix { $0 == $1 }.count
                + zip(text.reversed(), wanted.reversed()).prefix { $0 == $1 }.count
            return (filter: subscription.filter, text: text, common: common)
        }.sorted { $0.common > $1.common }
        let wanted = Self.joined(topic).text
        return ranked.prefix(Self.finalistsMax)
            .map { (filter: $0.filter, distance: EditDistance.between($0.text.text, wanted)) }
            .min { $0.distance < $1.distance }?.filter
    }

    /// Replaces the wildcards of a filter with the topic's levels at their positions.
    private func filledIn(_ filter: Levels) -> Levels {
        filter.enumerated().flatMap { index, level -> Levels in
            if level.elementsEqual("#".utf8) { return Array(topic.dropFirst(index)) }
            return [level.elementsEqual("+".utf8) && index < topic.count ? topic[index] : level]
        }
    }

    /// At most `DiagnosticLimits.nameBytes` are compared.
    private static func joined(_ levels: Levels) -> [UInt8] {
        Array(levels.joined(separator: [UInt8(ascii: "/")]).prefix(DiagnosticLimits.nameBytes))
    }

    private func difference(_ filter: Levels) -> String {
        let filled = filledIn(filter)
        if filled == topic {
            return "a filter that begins with a wildcard does not match topics that begin with $"
        }
        if filled.first?.isEmpty != topic.first?.isEmpty {
            return
                "only the \(topic.first?.isEmpty == true ? "topic" : "filter") begins with a slash"
        }
        for (index, (own, wanted)) in zip(filled, topic).enumerated() where own != wanted {
            let (own, wanted) = (String(shortening: own), String(shortening: wanted))
            let note = own.lowercased() == wanted.lowercased() ? ", and case matters" : ""
            return
                "level \(index + 1) is '\(own)' in the filter and '\(wanted)' in the topic\(note)"
        }
        if filled.count < topic.count {
            return "the topic has more levels than the filter; /# at the end would match them"
        }
        return "the filter has more levels than the topic"
    }
}
