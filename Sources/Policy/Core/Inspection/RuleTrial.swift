/// Tries an action of one client against its rule sets, and finds the rule that decides.
///
/// Verdicts come from the `CompiledPermissions` that the loops use, nested as in
/// `StoredRulesAuthoriser`. It reads every rule, so do not use it on an event loop.
package struct RuleTrial: Sendable {
    /// The sets, from the outermost to the innermost. All that exist must allow an action.
    package enum RuleSet: String, CaseIterable, Sendable {
        case file, cluster, tenant
    }

    /// A verdict and its origin.
    package struct Decision: Equatable, Sendable {
        package static let deniedWithoutRule = Decision(isAllowed: false)

        package var isAllowed = true
        /// Whether a subscription is granted, but each of its deliveries is checked.
        package var isPartial = false
        /// The first set that denies the action, or else the last set. Nil if there are no rules.
        package var set: RuleSet?
        /// Nil if no rule of that set matches.
        package var line: Int?
    }

    package var tables: [RuleSet: AccessTable] = [:]
    private let client: ClientIdentity

    package init(_ client: ClientIdentity) { self.client = client }

    package func decide(_ action: AccessAction) -> Decision {
        decide { table, outer, rules in
            (rules.judge(action, of: client), decidingLine(of: table, action, outer))
        }
    }

    package func decide(_ action: TopicAction, _ topic: ParsedTopic, qos: UInt8) -> Decision {
        var parts = [AccessAction(action, topic.inner, qos: qos)]
        if let stream = topic.streamTopic {
            parts += [action, .receive].map { AccessAction($0, stream, qos: qos) }
        }
        return decide { table, outer, rules in
            let denied = parts.first {
                if case .denied = rules.judge($0, of: client) { true } else { false }
            }
            let line =
                rules.lineDenyingPrefix(action, topic, qos: qos, of: client)
                ?? decidingLine(of: table, denied ?? parts[0], outer)
            return (rules.decide(action, topic, qos: qos, of: client), line)
        }
    }

    /// Like `decide`, but fast, because it does not look for the deciding line.
    package func allows(_ action: TopicAction, _ topic: ParsedTopic, qos: UInt8) -> Bool {
        decide { ($2.decide(action, topic, qos: qos, of: client), nil) }.isAllowed
    }

    /// `judge` gets a set, the sets around it, and both together.
    private func decide(
        _ judge: (AccessTable, CompiledPermissions?, CompiledPermissions) -> (AccessVerdict, Int?)
    ) -> Decision {
        var decision = Decision()
        var outer: CompiledPermissions?
        for set in RuleSet.allCases where decision.isAllowed {
            guard let table = tables[set] else { continue }
            let rules = compile(table, within: outer)
            let (verdict, line) = judge(table, outer, rules)
            outer = rules
            let isPartial = verdict == .allowed(needsDeliveryCheck: true)
            decision = Decision(
                isAllowed: isPartial || verdict == .allowed(needsDeliveryCheck: false),
                isPartial: isPartial, set: set, line: line)
        }
        return decision
    }

    private func compile(
        _ table: AccessTable, within outer: CompiledPermissions?
    ) -> CompiledPermissions {
        guard outer != nil else {
            return table.permissions(selection: table.selection(for: client))
        }
        return CompiledPermissions(table, of: client, within: outer, needsCallback: false)
    }

    /// A rule matches if, on its own, it gives the same verdict with either default.
    private func decidingLine(
        of table: AccessTable, _ action: AccessAction, _ outer: CompiledPermissions?
    ) -> Int? {
        let open = outer.map { CompiledPermissions([], isDefaultAllow: true, format: $0.format) }
        for number in table.numbers(for: client) {
            let rule = table.rules[number]
            if rule.allowsByDefault { continue }
            if action == .connect {
                if rule.actions.contains(.connect) { return rule.line }
                continue
            }
            var single = AccessTable([rule], isDefaultAllow: true, format: table.format)
            single.isOfOneTenant = table.isOfOneTenant
            let lenient = compile(single, within: open).judge(action, of: client)
            single.isDefaultAllow = false
            if compile(single, within: open).judge(action, of: client) == lenient {
                return rule.line
            }
        }
        return nil
    }
}

extension AccessAction {
    fileprivate init(_ action: TopicAction, _ topic: [UInt8], qos: UInt8) {
        let text = String(decoding: topic, as: UTF8.self)
        self =
            switch action {
            case .publish(let retain): .publish(topic: text, qos: qos, retain: retain)
            case .subscribe: .subscribe(filter: text, qos: qos)
            case .receive: .receive(topic: text, qos: qos)
            }
    }
}
