import Base
import Policy
import TestKit

/// Makes rules, clients and topics from few words, so that they often match.
struct RuleGenerator {
    static let names = ["a", "b", "ab", "a/b", "a/", "", "$x", "a+", "\u{E9}", "e\u{301}"]
    static let words = ["a", "b", "ab", "c", "", "$x", "xa", "acme"]
    static let conditions = [
        "user=a", "user=b,ab", "user=a*", "user=acme/a", "user=acme/*", "client=a", "client=*",
        "client=a*,b", "client=ab*", "tenant=acme", "tenant=d*", "network=10.0.0.0/8",
        "client=\u{E9}*", "client=e\u{301}*", "user=\u{E9}",
    ]

    var random: SeededRandom

    mutating func pick(_ items: [String]) -> String { items[random.below(items.count)] }

    mutating func path(_ extras: [String], hashPercent: Int) -> String {
        var levels = (0..<1 + random.below(4)).map { _ in pick(Self.words + extras) }
        if random.chance(percent: 3) { levels = Array(repeating: "a", count: 15) + levels }
        if random.chance(percent: hashPercent) {
            // A short pattern with # would decide most checks.
            if levels.count > 2 || random.chance(percent: 20) { levels.removeLast() }
            levels.append("#")
        }
        return levels == [""] ? "a" : levels.joined(separator: "/")
    }

    mutating func table(_ format: AccessFormat, count: Int = 150) throws -> AccessTable {
        var lines = format == .apus ? [pick(["default allow", "default deny"])] : []
        for _ in 0..<count { lines.append(format == .apus ? rule() : mosquittoLine()) }
        return try StoredRules(tenant: nil, format: format, text: lines.joined(separator: "\n"))
            .table()
    }

    private mutating func rule() -> String {
        var words = [pick(["allow", "deny"])]
        if random.chance(percent: 3) { return "\(words[0]) connect \(pick(Self.conditions))" }
        words.append(pick(["publish", "subscribe", "publish,subscribe"]))
        for _ in 0...random.below(2) {
            let extras = ["+", "+", "%c", "%u", "%t", "x%c", "%u%c"]
            words.append("\"\(path(extras, hashPercent: 20))\"")
        }
        for _ in 0..<2 where random.chance(percent: 25) { words.append(pick(Self.conditions)) }
        if random.chance(percent: 20) { words.append(pick(["qos=0", "qos=1", "qos=0,2"])) }
        if random.chance(percent: 10) { words.append(pick(["retain=yes", "retain=no"])) }
        return words.joined(separator: " ")
    }

    private mutating func mosquittoLine() -> String {
        if random.chance(percent: 3) { return "user " + pick(["a", "b", "a/b"]) }
        let access = pick(["read", "write", "readwrite", "deny"])
        return random.chance(percent: 30)
            ? "topic \(access) \(path(["+"], hashPercent: 20))"
            : "pattern \(access) \(path(["+", "%c", "%u", "x%c"], hashPercent: 20))"
    }

    mutating func client() -> ClientIdentity {
        let tenant = TenantName(pick(["acme", "default"])) ?? .standard
        return ClientIdentity(
            Principal(tenant: tenant, user: pick(Self.names)), clientID: pick(Self.names),
            peerAddress: pick(["10.0.0.1", "192.0.2.1"]))
    }
}
