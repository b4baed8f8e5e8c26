import Base

/// All rules of a rule file. A reload either builds a new table or keeps the old one.
package struct AccessTable: Equatable, Sendable {
    /// The maximum number of rules in one file.
    package static let rulesMax = 100_000
    /// Rules up to this total `AccessRule.size` are copied and read in order, which is fastest.
    private static let unindexedSizeMax = 48

    package let rules: [AccessRule]
    package var isDefaultAllow: Bool
    package let format: AccessFormat
    package let warnings: FileWarnings
    /// True for the rules of a tenant or of a grant, which cannot refer to other tenants.
    var isOfOneTenant = false
    /// For a rule file: a hash of its text that is the same on every node, and not 0.
    package var fingerprint: UInt32 = 0
    /// For a rule file: what the node has read, which the file may no longer hold.
    package var source: (path: String, text: [UInt8])?
    /// Nil for a small table.
    private let index: RuleIndex?

    package init(
        _ rules: [AccessRule], isDefaultAllow: Bool, format: AccessFormat = .apus,
        warnings: FileWarnings = FileWarnings()
    ) {
        self.rules = rules
        self.isDefaultAllow = isDefaultAllow
        self.format = format
        self.warnings = warnings
        let size = rules.reduce(0) { $0 + $1.size }
        index = size > Self.unindexedSizeMax ? RuleIndex(rules, format: format) : nil
    }

    /// Refuses a file with more than `rulesMax` rules, before parsing has taken their memory.
    static func checkRuleCount(of text: [UInt8], path: String) throws(PolicyFileError) {
        let keywords = ["allow", "deny", "topic", "pattern", "default allow l"].map(\.utf8)
        var count = 0
        for (index, line) in TextFile.eachLine(of: TextFile.utf8(text)).enumerated() {
            let entry = String(decoding: line.content, as: UTF8.self).trimmed.utf8
            if keywords.contains(where: { entry.starts(with: $0) }) { count += 1 }
            guard count > rulesMax else { continue }
            throw PolicyFileError(
                path: path, line: index + 1, problem: "exceeds the limit of \(rulesMax) rules",
                remedy: "use placeholders such as %u")
        }
    }

    package static func == (left: Self, right: Self) -> Bool {
        left.rules == right.rules && left.isDefaultAllow == right.isDefaultAllow
            && left.format == right.format && left.warnings == right.warnings
            && left.isOfOneTenant == right.isOfOneTenant
    }

    /// The most topic filters, or the equivalent in other work, that one check of any client tests.
    package var comparisonsMax: Int {
        index.map { $0.highestCost / PatternTrie.rowCost } ?? Self.unindexedSizeMax
    }

    package var namesListeners: Bool { rules.contains { !$0.listeners.isEmpty } }

    /// All warnings for the author, on a node with these listeners. Slow for many rules.
    package func warnings(path: String, listeners: [String]) -> [String] {
        warnings.messages + warnings(ofListenersBesides: listeners, path: path)
            + warningsOfOverruledRules(path: path)
    }

    /// Finds the `listener=` conditions that may be misspelt, because none of a node's listeners
    /// matches. Other nodes may have other listeners, and a node without any cannot tell.
    package func warnings(ofListenersBesides names: [String], path: String) -> [String] {
        var warnings = FileWarnings()
        for rule in rules where !names.isEmpty {
            let isKnown = rule.listeners.allSatisfy { pattern in
                names.contains { pattern.matches(ExactName($0)) }
            }
            guard !isKnown else { continue }
            warnings.add(
                PolicyFileError(
                    path: path, line: rule.line,
                    problem: "listener= names a listener that this node does not have",
                    remedy: "its listeners are " + names.joined(separator: ", ")))
        }
        return warnings.messages
    }

    /// Identifies the rules that apply to a client. Clients with the same selection have the same
    /// permissions.
    package func selection(for client: ClientIdentity) -> [Int] {
        guard let index else { return numbers(for: client) }
        return index.groups(for: client, user: user(client))
    }

    package func permissions(selection: [Int]) -> CompiledPermissions {
        CompiledPermissions(rules(selection: selection), isDefaultAllow: isDefaultAllow, format)
    }

    func rules(selection: [Int]) -> CompiledPermissions.Rules {
        guard let index else { return .listed(selection.map { rules[$0] }) }
        guard selection.reduce(0, { $0 + index.groups[$1].size }) <= Self.unindexedSizeMax else {
            return .indexed(IndexedRules(index, groups: selection))
        }
        return .listed(selection.flatMap { index.numbers[$0] }.sorted().map { rules[$0] })
    }

    /// Indexes of the rules that apply to a client, in ascending order. Reads every rule.
    package func numbers(for client: ClientIdentity) -> [Int] {
        let user = user(client)
        return rules.indices.filter { rules[$0].applies(to: client, user: user) }
    }

    /// Permissions that read these rules in order, however many they are.
    package func compile(_ numbers: [Int]) -> CompiledPermissions {
        CompiledPermissions(
            numbers.map { rules[$0] }, isDefaultAllow: isDefaultAllow, format: format)
    }

    private func user(_ client: ClientIdentity) -> RuleUser {
        RuleUser(client, format: format, isSetOfOneTenant: isOfOneTenant)
    }

    /// Whether the text that was read under this name has neither a rule nor a default.
    package func isBlank(path: String) -> Bool {
        rules.isEmpty && warnings.messages.contains(Self.emptyFileWarning(path).description)
    }

    static func emptyFileWarning(_ path: String) -> PolicyFileError {
        PolicyFileError(
            path: path, problem: "has no rules, so no client can publish or receive",
            remedy: "add a rule")
    }
}

/// The syntax and semantics of a rule file.
package enum AccessFormat: String, CaseIterable, Sendable {
    case apus
    case mosquitto

    /// The name that user rules and `%u` refer to. mosquitto has no tenants, so its rules see the
    /// whole login name.
    package func userName(of client: ClientIdentity) -> String {
        self == .mosquitto ? client.unambiguousLoginName : client.user
    }
}
