import Base
import Policy
import TestKit
import Testing

/// A typo in a rule's keywords must be an error or leave access no wider than it was.
///
/// The edited words are `allow`, `deny`, `default`, the actions, each condition's name with its
/// `=`, and mosquitto's keywords and access types. Values and topics are not edited, since another
/// name is a valid rule. Neither is a `#` at the start of a line, which makes it a comment.
@Suite("Typos in rule files")
struct RuleTypoTests {
    /// A piece of a file, and whether it is one of the edited words.
    private typealias Piece = (text: String, isKeyword: Bool)

    private static let alphabet: [Unicode.Scalar] =
        (0x20..<0x7F).map { Unicode.Scalar(UInt8($0)) }
        + "\t\n\r\u{0}\u{A0}\u{200B}\u{200D}\u{301}\u{430}\u{FF1D}\u{201C}".unicodeScalars
    private static let filters = ["admin/#", "d/%c/#", "plain", "\"a b\"", "+/x"]
    private static let conditions = [
        ("user=", ["alice", "alice,bob", "acme/bob", "\"\"", "\"carol\""]),
        ("client=", ["c1", "dev-*", "u/1"]), ("tenant=", ["acme", "ac*"]),
        ("network=", ["10.0.0.0/8", "::1"]), ("qos=", ["0", "1,2"]), ("retain=", ["no", "yes"]),
    ]
    private static let clients = [
        AccessRuleTests.client("c1", "alice", peer: "10.1.1.1"), AccessRuleTests.client("c2"),
        AccessRuleTests.client("dev-1", "bob", tenant: "acme", peer: "::1"),
        AccessRuleTests.client("u/1", "carol"), AccessRuleTests.client("c3", "eve"),
    ]
    private static let actions: [AccessAction] =
        [.connect]
        + ["admin/x", "d/c1/x", "plain", "a b"].flatMap { topic -> [AccessAction] in
            [
                .publish(topic: topic, qos: 0, retain: false),
                .publish(topic: topic, qos: 1, retain: true), .receive(topic: topic, qos: 1),
            ]
        }

    @Test("no single-character edit of a keyword widens access", arguments: Seed.series(12))
    func apusFormat(seed: Seed) throws {
        var random = seed.random()
        var pieces: [Piece] = [("default", true), (" ", false)]
        pieces += [(Self.pick(["allow", "deny"], &random), true), ("\n", false)]
        for _ in 0..<2 { pieces += Self.rule(&random) }
        try Self.check(pieces) { try? AccessFileDecoder.decode($0, path: "rules") }
    }

    @Test(
        "no single-character edit of a keyword in a mosquitto file widens access",
        arguments: Seed.series(4))
    func mosquittoFormat(seed: Seed) throws {
        var random = seed.random()
        var pieces: [Piece] = [("user", true), (" alice\n", false)]
        for access in ["deny", Self.pick(["read", "write"], &random), "readwrite"] {
            pieces += [(Self.pick(["topic", "pattern"], &random), true), (" ", false)]
            let topic = Self.pick(["#", "admin/#", "d/%c/#", "a b"], &random)
            pieces += [(access, true), (" \(topic)\n", false)]
        }
        try Self.check(pieces) { try? MosquittoAccessDecoder.decode($0, path: "acl") }
    }

    private static func pick(_ choices: [String], _ random: inout SeededRandom) -> String {
        choices[random.below(choices.count)]
    }

    private static func rule(_ random: inout SeededRandom) -> [Piece] {
        let action = pick(["publish", "subscribe", "publish,subscribe", "connect"], &random)
        let filter: [Piece] = action == "connect" ? [] : [(" " + pick(filters, &random), false)]
        var written: [Piece] = []
        for _ in 0...random.below(2) {
            let (name, values) = conditions[random.below(conditions.count)]
            written += [(" ", false), (name, true), (pick(values, &random), false)]
        }
        let isFilterLast = filter.first?.text.contains("/") == true && random.chance(percent: 25)
        let head: [Piece] = [
            (pick(["allow", "deny"], &random), true), (" ", false), (action, true),
        ]
        return head + (isFilterLast ? written + filter : filter + written) + [("\n", false)]
    }

    private static func check(_ pieces: [Piece], read: ([UInt8]) -> AccessTable?) throws {
        let text = pieces.map(\.text).joined()
        let before = granted(try #require(read(Array(text.utf8)), "\(text)"))
        for index in pieces.indices where pieces[index].isKeyword {
            let head = pieces[..<index].map(\.text).joined()
            let tail = pieces[(index + 1)...].map(\.text).joined()
            for word in edits(of: pieces[index].text) {
                if word.utf8.first == 0x23, head.isEmpty || head.hasSuffix("\n") { continue }
                let edited = head + word + tail
                guard let table = read(Array(edited.utf8)) else { continue }
                #expect(granted(table).isSubset(of: before), "\(edited.debugDescription)")
            }
        }
    }

    /// Every deletion, replacement, insertion and swap. Text after `=` would be part of the value.
    private static func edits(of word: String) -> [String] {
        let scalars = Array(word.unicodeScalars)
        var results: [[Unicode.Scalar]] = []
        for index in scalars.indices {
            let (head, tail) = (Array(scalars[..<index]), Array(scalars[(index + 1)...]))
            results.append(head + tail)
            if let next = tail.first {
                results.append(head + [next, scalars[index]] + Array(tail.dropFirst()))
            }
            for scalar in alphabet {
                results.append(head + [scalar] + tail)
                results.append(head + [scalar, scalars[index]] + tail)
            }
        }
        if scalars.last != "=" { results += alphabet.map { scalars + [$0] } }
        return results.map { String(String.UnicodeScalarView($0)) }
    }

    /// The indexes of the allowed pairs of client and action.
    private static func granted(_ table: AccessTable) -> Set<[Int]> {
        var granted: Set<[Int]> = []
        for (row, client) in clients.enumerated() {
            let permissions = table.compile(table.numbers(for: client))
            for (column, action) in actions.enumerated() {
                if case .allowed = permissions.judge(action, of: client) {
                    granted.insert([row, column])
                }
            }
        }
        return granted
    }
}
