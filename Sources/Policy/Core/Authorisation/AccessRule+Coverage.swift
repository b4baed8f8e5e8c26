import Base
import MQTT

/// Compares what two rules apply to, without a client at hand.
extension AccessRule {
    /// Ignores the conditions on clients. `part` has one action and at most one filter.
    func mayAllowSome(of part: AccessRule) -> Bool {
        guard actions.contains(part.actions) else { return false }
        guard let denied = part.filters.first else { return true }
        // A rule that names a prefix takes away from any permission.
        let topics = denied.widest
        if denied.namesPrefix || topics.first == UInt8(ascii: "#") { return true }
        return filters.contains { pattern in
            let allowed = pattern.widest
            return FilterOverlap.overlaps(allowed.span.bytes, topics.span.bytes)
                || allowed.first == UInt8(ascii: "$") && topics.first == UInt8(ascii: "+")
        }
    }

    /// Whether the rules differ only in their lines and listeners.
    func hasEffect(of other: AccessRule) -> Bool {
        var moved = self
        moved.line = other.line
        moved.listeners = other.listeners
        return moved == other
    }

    /// Rules with one action and at most one filter, which together are this rule.
    var parts: [AccessRule] {
        [Actions.connect, .publish, .subscribe].filter { actions.contains($0) }.flatMap { action in
            (action == .connect ? [[]] : filters.map { [$0] }).map { (filters: [FilterPattern]) in
                var part = self
                part.actions = action
                part.filters = filters
                return part
            }
        }
    }

    /// Ignores listeners.
    func appliesToClients(of other: AccessRule) -> Bool {
        func covers<Item>(_ own: [Item], _ others: [Item], by test: (Item, Item) -> Bool) -> Bool {
            own.isEmpty
                || !others.isEmpty && others.allSatisfy { item in own.contains { test($0, item) } }
        }
        return (!isMosquittoPattern || other.isMosquittoPattern && filters == other.filters)
            && (!isClientUser || other.isClientUser)
            && zip(namePatterns, other.namePatterns).allSatisfy { own, others in
                own == others || covers(own, others) { $0.covers($1) }
            }
            && covers(networks, other.networks) {
                $0.prefixCount <= $1.prefixCount && $0.contains($1.address)
            }
    }

    func appliesAtListeners(of other: AccessRule) -> Bool {
        listeners.isEmpty
            || !other.listeners.isEmpty
                && other.listeners.allSatisfy { name in listeners.contains { $0.covers(name) } }
    }

    /// Whether this rule matches whatever `part` does.
    func covers(_ part: AccessRule, in format: AccessFormat) -> Bool {
        guard appliesToClients(of: part), appliesAtListeners(of: part) else { return false }
        // Only in a denial of a plain topic does `#` also cover topics that begin with `$`.
        let namesPrefix = part.filters.contains(where: \.namesPrefix)
        return coversActions(of: part, in: isAllowing || namesPrefix ? .mosquitto : format)
    }

    func coversActions(of part: AccessRule, in format: AccessFormat) -> Bool {
        guard actions.contains(part.actions) else { return false }
        guard let denied = part.filters.first else { return true }
        guard part.qosMask & ~qosMask == 0,
            part.actions != .publish || retain == nil || retain == part.retain
        else { return false }
        if filters.contains(denied) { return !isLiteral || part.isLiteral }
        let coversDollarTopics = part.actions == .publish && format == .apus
        return !isLiteral
            && filters.contains { $0.covers(denied, includingDollarTopics: coversDollarTopics) }
    }
}

extension AccessRule.NamePattern {
    func covers(_ other: Self) -> Bool {
        // Only a pattern with a slash sees a user's tenant.
        guard hasSlash == other.hasSlash else { return self == Self("*") }
        return switch (self, other) {
        case (_, .exact(let name)), (.prefix, .prefix(let name)): matches(name)
        case (.exact, .prefix): false
        }
    }
}

extension FilterPattern {
    /// A filter for all that the pattern can match for any client.
    var widest: [UInt8] { denied(withGapAt: Self.clientMark...Self.tenantMark) }

    /// What a denial matches if the names for these marks cannot be substituted.
    private func denied(withGapAt marks: ClosedRange<UInt8>) -> [UInt8] {
        guard let gap = bytes.firstIndex(where: { marks.contains($0) }) else { return bytes }
        let level = bytes[..<gap].lastIndex(of: UInt8(ascii: "/")).map { $0 + 1 } ?? 0
        return Array(bytes[..<level]) + [UInt8(ascii: "#")]
    }

    /// Whether a denial of this pattern includes one of the other, for every client.
    fileprivate func covers(_ other: FilterPattern, includingDollarTopics: Bool) -> Bool {
        if includingDollarTopics, bytes == [UInt8(ascii: "#")] { return true }
        // No pattern has the byte 0, which stands for a client whose names are all substituted.
        return (0...Self.tenantMark).allSatisfy { mark in
            let inner = other.denied(withGapAt: mark...mark)
            let outer = denied(withGapAt: mark...mark)
            return FilterSubset.isSubset(inner.span.bytes, of: outer.span.bytes)
        }
    }
}
