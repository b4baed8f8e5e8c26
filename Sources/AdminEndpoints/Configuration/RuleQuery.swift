import APIModel
import Admin
import Base
import MQTT
import Policy

/// A client and a topic to try against the access rules.
struct RuleQuery: Sendable {

    /// Each rule is compared with the names, so they are shorter than MQTT allows.
    private static let nameBytesMax = 4_096

    private let client: ClientIdentity
    /// Nil if nothing can be published to the text.
    private let topic: ParsedTopic?
    private let filter: ParsedTopic
    private let qos: UInt8
    private let retain: Bool
    /// The set that a draft replaces.
    private let set: RuleTrial.RuleSet
    private let current: RuleTrial
    private var notes: [String]

    /// `owner` is the tenant of the draft, or nil for the cluster's rules.
    init(_ body: RuleCheckRequestBody.Query, about owner: TenantName?, _ request: AdminRequest)
        throws(Problem)
    {
        for (name, text) in [
            ("topic", body.topic), ("client", body.client), ("user", body.user),
            ("listener", body.listener),
        ]
        where (text?.utf8.count ?? 0) > Self.nameBytesMax {
            throw .member("try.\(name)", "a text of at most \(Self.nameBytesMax) bytes")
        }
        let address = body.address.flatMap { IPAddress($0) }
        if body.address != nil, address == nil { throw .member("try.address", "an IP address") }
        let inspector = request.inspector
        let client = inspector.identity(
            login: body.user ?? "", in: try request.tenant(named: body.tenant ?? owner?.text),
            clientID: body.client ?? "", address: address, listener: body.listener ?? "")
        try request.caller.require(tenant: client.tenant)
        if let owner, client.tenant != owner {
            throw .member("try", "a client of tenant '\(owner)', not of '\(client.tenant)'")
        }
        let bytes = Array(body.topic.utf8)
        let parsed = bytes.withRawSpan {
            try? TopicFilter.parse($0, ByteRange(whole: $0), .protocolLimits)
        }
        guard let parsed else { throw .member("try.topic", "a topic or a topic filter") }
        self.client = client
        let syntax = request.configurationStore.syntax(of: client.tenant)
        do throws(TopicSyntax.Fault) {
            let isTopic = !parsed.hasWildcard && parsed.share == .none
            topic = isTopic ? try syntax.parse(topic: bytes) : nil
            filter = try syntax.parse(filter: bytes)
        } catch {
            throw .member("try.topic", "a topic or a topic filter; " + error.remedy)
        }
        qos = try body.qos.checkedQoS().rawValue
        retain = body.retain ?? false
        set = owner == nil ? .cluster : .tenant
        current = inspector.trial(of: client)
        notes = request.describeBans(of: client)
        if inspector.hasCallback { notes.append("authorisation.http must also allow each action.") }
        if inspector.hasExternalLogins {
            notes.append(
                "A token, a login callback or a database can give the client further rules.")
        }
    }

    /// Slow for many rules.
    func answer(draft: AccessTable?) -> RuleCheckBody.Trial {
        var trial = current
        if let draft { trial.tables[set] = draft }
        var actions: [(name: String, action: TopicAction?)] = [("connect", nil)]
        if topic != nil { actions.append(("publish", .publish(retain: retain))) }
        actions.append(("subscribe", .subscribe))
        let results = actions.map { name, action in
            let decision = decide(action, trial)
            let before = draft == nil ? decision : decide(action, current)
            return RuleCheckBody.Decision(
                name, decision, isAllowedNow: before.isAllowed,
                text: Self.describe(decision, action))
        }
        var notes = notes
        if client.listener == "", trial.tables.values.contains(where: \.namesListeners) {
            notes.append("No listener was given, so the rules with listener= were left out.")
        }
        return RuleCheckBody.Trial(
            tenant: client.tenant.text, user: client.user, notes: notes, results: results)
    }

    /// A nil action is to connect.
    private func decide(_ action: TopicAction?, _ trial: RuleTrial) -> RuleTrial.Decision {
        guard let action else { return trial.decide(.connect) }
        if case .publish = action {
            guard let topic, !ReservedTopics.forbids(topic.inner, clientID: client.clientID.utf8)
            else { return .deniedWithoutRule }
            return trial.decide(action, topic, qos: qos)
        }
        let decision = trial.decide(action, filter, qos: qos)
        // A subscription to one topic is useful only if its deliveries are allowed too.
        guard decision.isPartial, !filter.inner.contains(where: "+#".utf8.contains) else {
            return decision
        }
        return trial.decide(.receive, filter, qos: qos)
    }

    private static func describe(_ decision: RuleTrial.Decision, _ action: TopicAction?) -> String {
        let rules: String
        switch decision.set {
        case nil:
            return decision.isAllowed
                ? "Allowed: there are no rules." : "Denied: the topic is reserved for the broker."
        case .file: rules = "the node's rule file"
        case .cluster: rules = "the cluster's rules"
        case .tenant: rules = "the tenant's rules"
        }
        if decision.isPartial {
            return "Allowed, but the client receives only the topics that the rules let it read."
        }
        let verdict = decision.isAllowed ? "Allowed" : "Denied"
        if let line = decision.line { return "\(verdict) by line \(line) of \(rules)." }
        if action == nil { return "Allowed: no rule denies it." }
        return "\(verdict) by the default of \(rules), because no line matches."
    }
}
