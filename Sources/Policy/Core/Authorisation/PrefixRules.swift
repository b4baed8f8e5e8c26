import Base
import MQTT

/// The rules of one set that name a prefix, such as `deny subscribe $share/ingest/#`.
///
/// They can only take away from what the inner topic allows. The first that matches a spelling
/// decides about that spelling, so an `allow` makes an exception to a later `deny`. Immutable.
struct PrefixRules: Sendable {
    enum Verdict: Equatable {
        case allowed
        /// Some of a filter's topics are denied.
        case partlyDenied
        case denied(line: Int)
    }

    /// Empty unless one denies.
    private let rules: [AccessRule]

    init(_ candidates: [AccessRule]) {
        rules = candidates.contains(where: \.deniesPrefix) ? candidates.filter(\.namesPrefix) : []
    }

    var isEmpty: Bool { rules.isEmpty }

    func verdict(
        on action: TopicAction, _ topic: ParsedTopic, qos: UInt8, _ client: borrowing AccessIdentity
    ) -> Verdict {
        guard !rules.isEmpty else { return .allowed }
        var result = Verdict.allowed
        for spelling in topic.spellings {
            let verdict = verdict(on: action, spelling, qos: qos, client)
            if case .denied = verdict { return verdict }
            if verdict == .partlyDenied { result = verdict }
        }
        return result
    }

    private func verdict(
        on action: TopicAction, _ spelling: [UInt8], qos: UInt8, _ client: borrowing AccessIdentity
    ) -> Verdict {
        var result = Verdict.allowed
        for rule in rules where rule.concerns(action, qos: qos) {
            for pattern in rule.filters where pattern.namesPrefix {
                // This one is about `$stream/NAME`, where an earlier rule may make an exception.
                if !rule.isAllowing, pattern.bytes.elementsEqual("$stream/#".utf8) { continue }
                if rule.isLiteral, action == .subscribe, spelling != pattern.bytes { continue }
                guard let own = pattern.filter(client, gap: rule.gap),
                    FilterOverlap.overlaps(spelling.span.bytes, own.span.bytes)
                else { continue }
                let covers = FilterSubset.isSubset(spelling.span.bytes, of: own.span.bytes)
                // Only a stored delayed message has a wildcard in its topic, for the delay.
                if rule.isAllowing, covers || action != .subscribe { return result }
                if covers { return .denied(line: rule.line) }
                if !rule.isAllowing, action == .subscribe { result = .partlyDenied }
            }
        }
        return result
    }
}

extension AccessRule {
    var namesPrefix: Bool { filters.contains(where: \.namesPrefix) }
    var deniesPrefix: Bool { !isAllowing && namesPrefix }

    fileprivate func concerns(_ action: TopicAction, qos: UInt8) -> Bool {
        switch action {
        case .publish(let isRetained):
            actions.contains(.publish) && concerns(qos: qos) && retain ?? isRetained == isRetained
        case .subscribe: actions.contains(.subscribe) && concerns(qos: qos)
        case .receive: actions.contains(.subscribe) && forDeliveries.concerns(qos: qos)
        }
    }
}
