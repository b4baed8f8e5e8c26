import Base

/// A client and a topic that an `allow` rule is meant for, to try against other rule sets.
///
/// Where the rule leaves a choice, the example has a name that no rule is likely to mention. A
/// deliberate exception in another set therefore does not deny it.
struct RuleExample {
    private static let anyName = "example"

    private let part: AccessRule
    private let client: ClientIdentity
    /// The rule's filter, with the client's names for the placeholders.
    private let filter: [UInt8]

    /// `part` is one of `AccessRule.parts`, from a table in `format`. Nil if it is about no plain
    /// topic or no client of the tenant. Without a tenant, the rule chooses one.
    init?(_ part: AccessRule, _ format: AccessFormat, tenant: TenantName?, _ node: AccessInspector)
    {
        func name(_ patterns: [AccessRule.NamePattern]) -> String? {
            switch patterns.first {
            case nil: nil
            case .exact(let name): name.text
            case .prefix(let start): start.text + Self.anyName
            }
        }
        let user = name(part.users) ?? name(part.isClientUser ? part.clients : []) ?? Self.anyName
        let client = node.identity(
            login: user,
            in: tenant ?? name(part.tenants).flatMap { TenantName($0) } ?? .standard,
            clientID: part.isClientUser ? user : name(part.clients) ?? Self.anyName,
            address: part.networks.first?.address,
            listener: name(part.listeners) ?? node.listeners.first ?? "")
        guard part.isAllowing, let pattern = part.filters.first, !pattern.namesPrefix,
            tenant == nil || client.tenant == tenant,
            let filter = client.withAccessIdentity(
                format: format, { pattern.filter($0, gap: .nothing) })
        else { return nil }
        self.part = part
        self.client = client
        self.filter = filter
    }

    var tenant: TenantName { client.tenant }

    /// For example: `publishing to 'news/#'`.
    var action: String {
        (part.actions == .publish ? "publishing to " : "subscribing to ")
            + String(decoding: filter, as: UTF8.self).excerpt
    }

    /// Whether the sets allow it together.
    func isAllowed(by tables: [RuleTrial.RuleSet: AccessTable]) -> Bool {
        deniedStep(trial(tables)) == nil
    }

    /// Also finds the deciding line, which reads a whole set.
    func decision(of tables: [RuleTrial.RuleSet: AccessTable]) -> RuleTrial.Decision {
        let trial = trial(tables)
        return deniedStep(trial).map { trial.decide($0.action, ParsedTopic($0.topic), qos: qos) }
            ?? RuleTrial.Decision()
    }

    private var qos: UInt8 { UInt8(part.qosMask.trailingZeroBitCount) }

    private func trial(_ tables: [RuleTrial.RuleSet: AccessTable]) -> RuleTrial {
        var trial = RuleTrial(client)
        trial.tables = tables
        return trial
    }

    private func deniedStep(_ trial: RuleTrial) -> (action: TopicAction, topic: [UInt8])? {
        let topic = filter.flatMap { "+#".utf8.contains($0) ? Array(Self.anyName.utf8) : [$0] }
        let steps: [(action: TopicAction, topic: [UInt8])] =
            part.actions == .publish
            ? [(.publish(retain: part.retain == true), topic)]
            : [(.subscribe, filter), (.receive, topic)]
        return steps.first { !trial.allows($0.action, ParsedTopic($0.topic), qos: qos) }
    }
}
