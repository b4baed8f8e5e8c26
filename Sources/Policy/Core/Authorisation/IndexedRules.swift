import Base
import MQTT

/// The groups of a `RuleIndex` that apply to one client. Immutable.
///
/// Every verdict equals the one that `CompiledPermissions` reaches by reading the same rules in
/// order: the lowest matching row of any group decides.
final class IndexedRules: Sendable {
    private typealias Row = PatternTrie.Row

    private let index: RuleIndex
    private let groups: [Int]
    /// The most work for one check; see `RuleIndex.Group.cost`.
    let cost: Int
    /// The actions for which there is a deny rule.
    let denied: AccessRule.Actions
    let allowsConnect: Bool
    /// See `AccessRule.allowsByDefault`.
    let allowsByDefault: Bool
    let hasSubscribeRules: Bool

    init(_ index: RuleIndex, groups: [Int]) {
        self.index = index
        self.groups = groups
        cost = groups.reduce(0) { $0 + index.groups[$1].cost }
        denied = groups.reduce([]) { $0.union(index.groups[$1].denied) }
        allowsByDefault = groups.contains { index.groups[$0].allowsByDefault }
        hasSubscribeRules = groups.contains { index.groups[$0].hasSubscribeRules }
        let firstConnect = groups.compactMap { index.groups[$0].firstConnect }.min()
        allowsConnect = firstConnect.map { index.rules[$0].isAllowing } ?? true
    }

    /// The rules that name a prefix, in their order.
    var prefixRules: [AccessRule] {
        groups.flatMap { index.prefixNumbers[$0] ?? [] }.sorted().map { index.rules[$0] }
    }

    /// Whether the first matching rule allows a publish, or nil if no rule matches.
    func publishVerdict(
        _ topic: RawSpan, kind: UInt8, deniesDollarTopics: Bool, _ client: borrowing AccessIdentity
    ) -> Bool? {
        let found = first(in: { $0.publish }, topic, client) { row in
            row.publishKinds & kind != 0
                && matches(row, topic, coversDollar: deniesDollarTopics && !row.isAllowing, client)
        }
        return found.map { row($0).isAllowing }
    }

    /// Whether the first matching rule allows a delivery, or nil if no rule matches.
    func receiveVerdict(_ topic: RawSpan, kind: UInt8, _ client: borrowing AccessIdentity) -> Bool?
    {
        let found = first(in: { $0.subscribe }, topic, client) { row in
            row.receiveMask & kind != 0 && matches(row, topic, coversDollar: false, client)
        }
        return found.map { row($0).isAllowing }
    }

    /// See `CompiledPermissions.authorizeWholeFilter`.
    func authorizeWholeFilter(
        _ filter: RawSpan, qos: UInt8, isDefaultAllow: Bool, _ client: borrowing AccessIdentity
    ) -> AccessVerdict {
        let covering = first(in: { $0.subscribe }, filter, client) { row in
            row.qosMask &>> qos & 1 == 1 && relates(row, to: filter, isOverlap: false, client)
        }
        if let covering, !row(covering).isAllowing {
            let line = index.rules[Int(row(covering).rule)].line
            return .denied(reason: "denied by the rule on line \(line)")
        }
        guard covering != nil || isDefaultAllow else { return .denied(reason: "no rule allows it") }
        let denial = first(in: { $0.overlap }, filter, isOverlap: true, below: covering, client) {
            !$0.isAllowing && $0.qosMask &>> qos & 1 == 1
                && relates($0, to: filter, isOverlap: true, client)
        }
        return .allowed(needsDeliveryCheck: denial != nil)
    }

    /// See `CompiledPermissions.mayDeliver`. Only for mosquitto's format.
    func mayDeliver(_ filter: RawSpan, _ client: borrowing AccessIdentity) -> Bool {
        let denial = first(in: { $0.subscribe }, filter, client) {
            !$0.isAllowing && relates($0, to: filter, isOverlap: false, client)
        }
        let grant = first(in: { $0.overlap }, filter, isOverlap: true, below: denial, client) {
            $0.isAllowing && relates($0, to: filter, isOverlap: true, client)
        }
        return grant != nil
    }

    private func row(_ number: Int32) -> Row { index.trie.rows[Int(number)] }

    /// The lowest row of any group that passes `test`; see `PatternTrie.first`.
    private func first(
        in tree: (RuleIndex.Group) -> PatternTrie.Tree, _ subject: RawSpan, isOverlap: Bool = false,
        below limit: Int32? = nil, _ client: borrowing AccessIdentity, _ test: (Row) -> Bool
    ) -> Int32? {
        var best = limit ?? .max
        subject.withUnsafeBytes { subject in
            for group in groups {
                best = index.trie.first(
                    in: tree(index.groups[group]), subject, isOverlap: isOverlap, below: best,
                    client, test)
            }
        }
        return best < limit ?? .max ? best : nil
    }

    private func matches(
        _ row: Row, _ topic: RawSpan, coversDollar: Bool, _ client: borrowing AccessIdentity
    ) -> Bool {
        index.trie.bytes.withUnsafeBytes { bytes in
            let pattern = UnsafeRawBufferPointer(rebasing: bytes[row.text])
            return FilterPattern.matches(
                RawSpan(_unsafeBytes: pattern), topic, client,
                gap: row.isAllowing ? .nothing : .everythingBelow, coversDollarTopics: coversDollar)
        }
    }

    /// Whether the row's pattern overlaps the filter, or else whether it covers the filter.
    private func relates(
        _ row: Row, to filter: RawSpan, isOverlap: Bool, _ client: borrowing AccessIdentity
    ) -> Bool {
        let pattern = index.rules[Int(row.rule)].filters[Int(row.filter)]
        if index.rules[Int(row.rule)].isLiteral { return pattern.isSpelled(as: filter) }
        guard let own = pattern.filter(client, gap: row.isAllowing ? .nothing : .everythingBelow)
        else { return false }
        return own.withRawSpan {
            isOverlap ? FilterOverlap.overlaps(filter, $0) : FilterSubset.isSubset(filter, of: $0)
        }
    }
}
