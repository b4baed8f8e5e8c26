import Base
import MQTT

/// The rules that apply to a client, in file order, compiled for evaluation on every packet.
///
/// Immutable, and shared by all clients to which the same rules apply. The first matching rule
/// decides. If no rule matches, the file's default applies. A publish is matched against the
/// filters bytewise, without allocation. Event loops cache a topic's verdict together with its
/// match result. Many rules are not copied, but looked up in their table's index.
public final class CompiledPermissions: Sendable {
    /// The rules that apply to a client.
    enum Rules {
        case listed([AccessRule])
        case indexed(IndexedRules)
    }

    private let publishRows: AccessRows
    private let receiveRows: AccessRows
    let subscribeRules: [AccessRule]
    /// If set, the rows and `subscribeRules` are empty.
    private let indexed: IndexedRules?
    /// The most work for one check in indexed rules; see `RuleIndex.Group.cost`.
    package let indexCost: Int
    private let prefixRules: PrefixRules
    /// Whether a `deny` rule names a prefix.
    package let deniesPrefixes: Bool
    let isDefaultAllow: Bool
    /// Whether the client may connect. True unless the first `connect` rule denies it.
    package let allowsConnect: Bool
    /// True if no publish can be denied, so the event loop can skip the check.
    package let allowsEveryPublish: Bool
    /// True if no delivery can be denied.
    package let allowsEveryReceive: Bool
    package let format: AccessFormat
    /// The cause that is logged when a connected client loses the permission to connect.
    package let disconnectCause: EventCause

    /// Whether the authorizer must also allow each connect, publish and subscribe.
    package let needsCallback: Bool
    /// Whether the authorizer is queried as for `Permissions.ask`, and applies these rules itself.
    /// The event loop then applies them only to deliveries.
    package let defersToAuthoriser: Bool
    /// The operator's rules, if these are the rules of a `LoginGrant`. Both must allow an action.
    private let outer: CompiledPermissions?
    /// The placeholders that a grant's rules may substitute. An `AccessIdentity` is built for the
    /// format of `outer`, and mosquitto's format substitutes names that Apus's does not.
    private let safeMask: UInt8
    /// Whether this set's rules mean what they mean in mosquitto. Within `outer`, only those of a
    /// peer do: the cluster's set beside a rule file, if both have mosquitto's format.
    private let followsMosquitto: Bool

    package static let deniedByRule = EventCause(
        "a rule denies this client the permission to connect", "authorisation.file")

    package convenience init(
        _ rules: [AccessRule], isDefaultAllow: Bool, format: AccessFormat = .apus,
        disconnectCause: EventCause = deniedByRule
    ) {
        self.init(
            .listed(rules), isDefaultAllow, format, disconnectCause, outer: nil, safeMask: .max,
            needsCallback: false)
    }

    convenience init(_ rules: Rules, isDefaultAllow: Bool, _ format: AccessFormat) {
        self.init(
            rules, isDefaultAllow, format, Self.deniedByRule, outer: nil, safeMask: .max,
            needsCallback: false)
    }

    /// Allows what both `outer` and the rules of a grant allow. Nil allows everything.
    package convenience init(
        _ grant: AccessTable?, of client: ClientIdentity, within outer: CompiledPermissions?,
        needsCallback: Bool
    ) {
        let format = outer?.format ?? .apus
        let isPeer =
            format == .mosquitto && grant?.format == .mosquitto && grant?.isOfOneTenant == false
        let safeMask = client.withAccessIdentity(format: format) {
            AccessIdentity.safeMask(
                client: $0.client, user: $0.user, tenant: $0.tenant,
                format: isPeer ? .mosquitto : .apus)
        }
        let rules = grant.map { $0.rules(selection: $0.selection(for: client)) }
        self.init(
            rules ?? .listed([]), grant?.isDefaultAllow ?? true, format,
            outer?.disconnectCause ?? Self.deniedByRule, outer: outer, safeMask: safeMask,
            needsCallback: needsCallback, isPeer: isPeer)
    }

    /// Allows what `rules` allow, if the authorizer allows it too. See `defersToAuthoriser`.
    package convenience init(deferring rules: CompiledPermissions) {
        self.init(
            .listed([]), true, rules.format, rules.disconnectCause, outer: rules, safeMask: .max,
            needsCallback: true, defersToAuthoriser: true)
    }

    private init(
        _ source: Rules, _ tableAllows: Bool, _ format: AccessFormat,
        _ disconnectCause: EventCause, outer: CompiledPermissions?, safeMask: UInt8,
        needsCallback: Bool, defersToAuthoriser: Bool = false, isPeer: Bool = false
    ) {
        let rules: [AccessRule]
        let indexed: IndexedRules?
        switch source {
        case .listed(let listed): (rules, indexed) = (listed, nil)
        case .indexed(let groups): (rules, indexed) = ([], groups)
        }
        let denied = indexed?.denied ?? []
        let isDefaultAllow =
            tableAllows || indexed?.allowsByDefault == true
            || rules.contains(where: \.allowsByDefault)
        self.indexed = indexed
        prefixRules = PrefixRules(indexed?.prefixRules ?? rules)
        deniesPrefixes = !prefixRules.isEmpty || outer?.deniesPrefixes == true
        indexCost = (indexed?.cost ?? 0) + (outer?.indexCost ?? 0)
        self.defersToAuthoriser = defersToAuthoriser
        self.outer = outer
        self.safeMask = safeMask
        self.needsCallback = needsCallback
        self.format = format
        followsMosquitto = format == .mosquitto && (outer == nil || isPeer)
        self.disconnectCause = disconnectCause
        let publishRules = rules.filter { $0.actions.contains(.publish) }
        subscribeRules = rules.filter { $0.actions.contains(.subscribe) }
        publishRows = AccessRows(publishRules, deniesDollarTopics: !followsMosquitto)
        receiveRows = AccessRows(subscribeRules.map(\.forDeliveries))
        self.isDefaultAllow = isDefaultAllow
        allowsConnect =
            (rules.first { $0.actions.contains(.connect) }?.isAllowing ?? true)
            && (indexed?.allowsConnect ?? true) && (outer?.allowsConnect ?? true)
        allowsEveryPublish =
            isDefaultAllow && publishRules.allSatisfy(\.isAllowing) && !denied.contains(.publish)
            && (outer?.allowsEveryPublish ?? true)
        allowsEveryReceive =
            isDefaultAllow && subscribeRules.allSatisfy(\.isAllowing)
            && !denied.contains(.subscribe)
            && (outer?.allowsEveryReceive ?? true)
    }

    private func masked(_ client: borrowing AccessIdentity) -> AccessIdentity {
        AccessIdentity(
            client: client.client, user: client.user, tenant: client.tenant,
            safe: client.safe & safeMask)
    }

    /// Returns whether the client may publish to this topic.
    package func allowsPublish(
        _ topic: RawSpan, qos: UInt8, retain: Bool, _ client: borrowing AccessIdentity
    ) -> Bool {
        if allowsEveryPublish { return true }
        let kind = 1 << (qos &+ (retain ? 3 : 0)) as UInt8
        if let outer {
            return
                (publishRows.verdict(topic, kind: kind, masked(client))
                ?? allowsUnlistedPublish(topic, kind: kind, masked(client)))
                && outer.allowsPublish(topic, qos: qos, retain: retain, client)
        }
        return publishRows.verdict(topic, kind: kind, client)
            ?? allowsUnlistedPublish(topic, kind: kind, client)
    }

    @inline(never)
    private func allowsUnlistedPublish(
        _ topic: RawSpan, kind: UInt8, _ client: borrowing AccessIdentity
    ) -> Bool {
        guard let indexed else { return isDefaultAllow }
        return indexed.publishVerdict(
            topic, kind: kind, deniesDollarTopics: !followsMosquitto, client) ?? isDefaultAllow
    }

    /// Returns whether the client may receive a message on this topic. Called for subscriptions
    /// that were granted with `needsDeliveryCheck`.
    package func allowsReceive(
        _ topic: RawSpan, qos: UInt8, _ client: borrowing AccessIdentity
    ) -> Bool {
        if let outer {
            return
                (receiveRows.verdict(topic, kind: 1 << qos, masked(client))
                ?? allowsUnlistedReceive(topic, kind: 1 << qos, masked(client)))
                && outer.allowsReceive(topic, qos: qos, client)
        }
        return receiveRows.verdict(topic, kind: 1 << qos, client)
            ?? allowsUnlistedReceive(topic, kind: 1 << qos, client)
    }

    @inline(never)
    private func allowsUnlistedReceive(
        _ topic: RawSpan, kind: UInt8, _ client: borrowing AccessIdentity
    ) -> Bool {
        guard let indexed else { return isDefaultAllow }
        return indexed.receiveVerdict(topic, kind: kind, client) ?? isDefaultAllow
    }

    /// Whether withholding the message is the normal work of rules in mosquitto's format: the
    /// client may read other topics, and no rule names this one. Such rules grant every
    /// subscription, so a fleet may subscribe to all of its commands, and each device get its own.
    package func filtersRoutinely(
        _ topic: RawSpan, qos: UInt8, _ client: borrowing AccessIdentity
    ) -> Bool {
        if let outer, !followsMosquitto || !outer.allowsReceive(topic, qos: qos, client) {
            return outer.filtersRoutinely(topic, qos: qos, client)
        }
        guard followsMosquitto, !isDefaultAllow else { return false }
        if let indexed {
            return indexed.hasSubscribeRules
                && indexed.receiveVerdict(topic, kind: 1 << qos, client) == nil
        }
        return !subscribeRules.isEmpty && receiveRows.verdict(topic, kind: 1 << qos, client) == nil
    }

    /// Authorizes a subscription. `filter` excludes the `$share` prefix and the group name.
    ///
    /// mosquitto's format grants every subscription and checks each delivery. The exception is a
    /// shared subscription that can deliver nothing: its member would only take messages away from
    /// the group's other members.
    package func authorizeSubscribe(
        _ filter: RawSpan, qos: UInt8, isShared: Bool = false, _ client: borrowing AccessIdentity
    ) -> AccessVerdict {
        var own = authorizeWholeFilter(filter, qos: qos, masked(client))
        if followsMosquitto, case .denied = own, !isShared || mayDeliver(filter, client) {
            own = .allowed(needsDeliveryCheck: true)
        }
        guard let outer, case .allowed(let isPartlyDenied) = own else { return own }
        let other = outer.authorizeSubscribe(filter, qos: qos, isShared: isShared, client)
        guard case .allowed(let needsDeliveryCheck) = other else { return other }
        return .allowed(needsDeliveryCheck: isPartlyDenied || needsDeliveryCheck)
    }

    /// True if an allowing rule overlaps the filter, and no earlier denying rule covers all of it.
    private func mayDeliver(_ filter: RawSpan, _ client: borrowing AccessIdentity) -> Bool {
        if let indexed { return indexed.mayDeliver(filter, client) }
        for rule in subscribeRules {
            for pattern in rule.filters {
                guard let outer = pattern.filter(client, gap: rule.gap) else { continue }
                let decides = outer.withRawSpan {
                    rule.isAllowing
                        ? FilterOverlap.overlaps(filter, $0) : FilterSubset.isSubset(filter, of: $0)
                }
                if decides { return rule.isAllowing }
            }
        }
        return false
    }

    /// Allows the filter only if a single allow rule covers all of it. An earlier deny rule that
    /// covers the whole filter denies the subscription. An earlier deny rule that covers part of
    /// the filter requires a check of every delivery.
    private func authorizeWholeFilter(
        _ filter: RawSpan, qos: UInt8, _ client: borrowing AccessIdentity
    ) -> AccessVerdict {
        if let indexed {
            return indexed.authorizeWholeFilter(
                filter, qos: qos, isDefaultAllow: isDefaultAllow, client)
        }
        var isPartlyDenied = false
        for rule in subscribeRules where rule.concerns(qos: qos) {
            for pattern in rule.filters {
                guard let outer = pattern.filter(client, gap: rule.gap) else { continue }
                if rule.isLiteral, !pattern.isSpelled(as: filter) { continue }
                if outer.withRawSpan({ FilterSubset.isSubset(filter, of: $0) }) {
                    return rule.isAllowing
                        ? .allowed(needsDeliveryCheck: isPartlyDenied)
                        : .denied(reason: "denied by the rule on line \(rule.line)")
                }
                if !rule.isAllowing, outer.withRawSpan({ FilterOverlap.overlaps(filter, $0) }) {
                    isPartlyDenied = true
                }
            }
        }
        return isDefaultAllow
            ? .allowed(needsDeliveryCheck: isPartlyDenied)
            : .denied(reason: "no rule allows it")
    }

    /// What the rules that name a prefix say, in this set and in those around it.
    func prefixVerdict(
        on action: TopicAction, _ topic: ParsedTopic, qos: UInt8, _ client: borrowing AccessIdentity
    ) -> PrefixRules.Verdict {
        let own = prefixRules.verdict(on: action, topic, qos: qos, masked(client))
        if case .denied = own { return own }
        let other = outer?.prefixVerdict(on: action, topic, qos: qos, client) ?? .allowed
        return other == .allowed ? own : other
    }
}

/// The filters of a list of rules, stored as plain rows over one block of bytes, so that matching
/// causes no reference counting.
///
/// ```
///  rows:   | offset, count, kinds, isAllowing | offset, count, ... |
///  bytes:  | pattern | pattern | ...
/// ```
private struct AccessRows: ~Copyable, @unchecked Sendable {
    private struct Row {
        var offset: Int32
        var count: Int32
        /// See `AccessRule.publishKinds`.
        var kinds: UInt8
        var isAllowing: Bool
        /// A leading wildcard matches topics that begin with `$` too.
        var coversDollarTopics: Bool
    }

    private let rows: UnsafeMutableBufferPointer<Row>
    private let bytes: UnsafeMutableRawBufferPointer

    /// If `deniesDollarTopics` is true, a deny rule for `#` also covers topics such as `$app/x`.
    init(_ rules: [AccessRule], deniesDollarTopics: Bool = false) {
        let filters = rules.flatMap(\.filters)
        rows = .allocate(capacity: filters.count)
        bytes = .allocate(byteCount: filters.reduce(0) { $0 + $1.bytes.count }, alignment: 1)
        var offset = 0
        var index = 0
        for rule in rules {
            let kinds = rule.publishKinds
            for filter in rule.filters {
                rows.initializeElement(
                    at: index,
                    to: Row(
                        offset: Int32(offset), count: Int32(filter.bytes.count), kinds: kinds,
                        isAllowing: rule.isAllowing,
                        coversDollarTopics: deniesDollarTopics && !rule.isAllowing))
                for byte in filter.bytes {
                    bytes[offset] = byte
                    offset += 1
                }
                index += 1
            }
        }
    }

    deinit {
        rows.deallocate()
        bytes.deallocate()
    }

    /// Returns whether the first matching row allows the topic, or nil if no row matches.
    func verdict(
        _ topic: RawSpan, kind: UInt8, _ client: borrowing AccessIdentity
    ) -> Bool? {
        for row in rows where row.kinds & kind != 0 {
            let pattern = RawSpan(
                _unsafeBytes: UnsafeRawBufferPointer(bytes)
                    .uncheckedPart(at: Int(row.offset), count: Int(row.count)))
            let gap: FilterPattern.Gap = row.isAllowing ? .nothing : .everythingBelow
            let isMatch = FilterPattern.matches(
                pattern, topic, client, gap: gap, coversDollarTopics: row.coversDollarTopics)
            if isMatch { return row.isAllowing }
        }
        return nil
    }
}

extension CompiledPermissions {
    package static let bannedCertificate = noAccess(
        .ban("the client's certificate is banned; see 'apus ctl bans list' and the ban file"))

    /// The permissions of a client that may no longer be connected.
    package static func noAccess(_ cause: EventCause) -> CompiledPermissions {
        CompiledPermissions(
            [AccessRule(isAllowing: false, actions: .connect, line: 0)], isDefaultAllow: false,
            disconnectCause: cause)
    }
}
