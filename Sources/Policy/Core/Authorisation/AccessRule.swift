import Base

/// One line of a rule file: it allows or denies actions on topics for a set of clients.
package struct AccessRule: Equatable, Sendable {
    /// The actions that a rule applies to.
    package struct Actions: OptionSet, Sendable {
        package let rawValue: UInt8
        package init(rawValue: UInt8) { self.rawValue = rawValue }
        package static let connect = Actions(rawValue: 1)
        package static let publish = Actions(rawValue: 2)
        package static let subscribe = Actions(rawValue: 4)
    }

    /// A name in a rule: either an exact name or a prefix (`dev-*`).
    package enum NamePattern: Equatable, Sendable {
        case exact(ExactName)
        case prefix(ExactName)

        package init(_ text: String) {
            let scalars = text.unicodeScalars
            self =
                scalars.last == "*"
                ? .prefix(ExactName(String(scalars.dropLast()))) : .exact(ExactName(text))
        }

        package func matches(_ name: ExactName) -> Bool {
            switch self {
            case .exact(let wanted): name == wanted
            case .prefix(let prefix): name.hasPrefix(prefix)
            }
        }

        /// Equal only for patterns with the same spelling.
        var bytes: [UInt8] {
            switch self {
            case .exact(let text): [0] + text.utf8
            case .prefix(let text): [1] + text.utf8
            }
        }

        /// Whether the pattern may include a tenant, as in `acme/bob` or `acme/*`.
        var hasSlash: Bool {
            switch self {
            case .exact(let text), .prefix(let text): text.utf8.contains(UInt8(ascii: "/"))
            }
        }
    }

    static let everyQoS: UInt8 = 0b111

    package var isAllowing: Bool
    /// Empty in `default allow listener=NAME`, which matches nothing and changes the default.
    package var actions: Actions
    /// The rule matches if any of these filters does. Empty if it is about no topic.
    package var filters: [FilterPattern] = []
    // The clients that the rule applies to. An empty list matches every client.
    package var users: [NamePattern] = []
    package var clients: [NamePattern] = []
    package var tenants: [NamePattern] = []
    package var listeners: [NamePattern] = []
    package var networks: [IPNetwork] = []
    /// `client=%u`: the client ID must equal the user name.
    package var isClientUser = false
    /// Bit n is set if the rule applies to QoS n.
    package var qosMask = AccessRule.everyQoS
    /// The retain flag that the rule applies to, or nil if it applies to both values.
    package var retain: Bool?
    /// True if the rule matches only subscriptions to exactly its filters. If it allows them, it
    /// allows their messages. If it denies them, it withholds no message.
    package var isLiteral = false
    /// True if the rule is a `pattern` line of a mosquitto file.
    var isMosquittoPattern = false
    /// The rule's line number in the file, used to explain a decision.
    package var line: Int

    package init(isAllowing: Bool, actions: Actions, line: Int) {
        self.isAllowing = isAllowing
        self.actions = actions
        self.line = line
    }

    /// Whether its clients may do whatever no other rule decides.
    package var allowsByDefault: Bool { actions.isEmpty }

    var gap: FilterPattern.Gap { isAllowing ? .nothing : .everythingBelow }

    package func appliesAt(listener name: String) -> Bool {
        listeners.isEmpty || listeners.contains { $0.matches(ExactName(name)) }
    }

    /// Whether the rule applies to this client.
    func applies(to client: ClientIdentity, user: RuleUser) -> Bool {
        func holds(_ patterns: [NamePattern], _ name: String) -> Bool {
            patterns.isEmpty || patterns.contains { $0.matches(ExactName(name)) }
        }
        let isInNetwork =
            networks.isEmpty
            || client.address.map { address in networks.contains { $0.contains(address) } } ?? false
        // An unknown listener may be any, so it gets every denial and no permission.
        let isAtListener =
            listeners.isEmpty || client.listener.map { holds(listeners, $0) } ?? !isAllowing
            || client.formerListener.map(appliesAt) == true
        if isMosquittoPattern {
            return isAtListener && patternApplies(clientID: client.clientID, user: user.name.text)
        }
        return user.isNamed(by: self) && isInNetwork && isAtListener
            && holds(clients, client.clientID)
            && (!isClientUser || ExactName(client.clientID) == user.name)
            && holds(tenants, client.tenant.text)
    }

    /// mosquitto applies no pattern to a client with `+` or `#` in either name, and skips `%u`
    /// patterns for a client without a user name. In addition, Apus does not let a name such as
    /// `$SYS` open the server's topics through a pattern that begins with a placeholder.
    private func patternApplies(clientID: String, user: String) -> Bool {
        let hasWildcard = [clientID, user].contains {
            $0.utf8.contains(UInt8(ascii: "+")) || $0.utf8.contains(UInt8(ascii: "#"))
        }
        guard !hasWildcard, let bytes = filters.first?.bytes else { return false }
        if user.isEmpty, bytes.contains(FilterPattern.userMark) { return false }
        let leadingName =
            bytes.first == FilterPattern.clientMark
            ? clientID : bytes.first == FilterPattern.userMark ? user : ""
        return !isAllowing || leadingName.utf8.first != UInt8(ascii: "$")
    }

    /// The conditions on users, clients and tenants, in this order.
    var namePatterns: [[NamePattern]] { [users, clients, tenants] }

    var conditionCount: Int {
        users.count + clients.count + tenants.count + networks.count + listeners.count
            + (isClientUser ? 1 : 0)
    }

    /// A measure of the rule's memory and of the time to evaluate it; 2 for a simple rule.
    var size: Int { filters.reduce(1 + conditionCount / 4) { $0 + 1 + $1.bytes.count / 64 } }

    /// Bit `qos` is set if the rule applies to ordinary publishes, and bit `3 + qos` if it applies
    /// to retained ones.
    var publishKinds: UInt8 {
        (retain == true ? 0 : qosMask) | (retain == false ? 0 : qosMask << 3)
    }

    /// This subscribe rule, adapted for checking deliveries. A client that may subscribe with a
    /// given QoS may also receive messages with any lower QoS.
    var forDeliveries: AccessRule {
        var rule = self
        // `retain=` restricts only publishes.
        rule.retain = nil
        if isAllowing { rule.qosMask |= qosMask >> 1 | qosMask >> 2 }
        if isLiteral, !isAllowing { rule.qosMask = 0 }
        return rule
    }

    func concerns(qos: UInt8) -> Bool { qosMask &>> qos & 1 == 1 }
}
