import Policy

/// What the scenario has told the cluster about one tenant's clients, and what that means for them.
/// It derives both from the same values, and calls none of the product's rules.
struct TenantPolicy {
    struct Rule {
        let isAllowing: Bool
        let action: String
        var filter: String
        /// A name, or a prefix that ends in `*`. Nil for every user.
        var user: String?

        static func deny(_ filter: String, to user: String? = nil) -> Rule {
            Rule(isAllowing: false, action: "subscribe", filter: filter, user: user)
        }

        static func allow(_ filter: String, to user: String? = nil) -> Rule {
            Rule(isAllowing: true, action: "subscribe", filter: filter, user: user)
        }

        func concernsReading(_ topic: String, user name: String) -> Bool {
            action == "subscribe" && user.map { TenantPolicy.matches($0, name) } != false
                && Journal.matches(filter, topic)
        }

        var text: String {
            "\(isAllowing ? "allow" : "deny") \(action) \(filter)"
                + (user.map { " user=\($0)" } ?? "")
        }
    }

    /// The users of all workloads' subscribers.
    private static let subscriberUsers = ["user", "member*", "renamed"]

    let traits: Set<Trait>
    var isDefaultAllow = true
    /// The filters of these rules are those that the workload knows.
    var workloadRules: [Rule] = []
    var visitorRules: [Rule] = []
    var visitorPrefix: String
    var bans: [StoredBan.Target] = []
    /// Set while a user or the whole tenant is being deleted.
    var purge: StoredPurge?
    /// When the last deletion of the tenant began, once that is complete.
    var deletedAt: Int?
    /// Whether the rule of the trait `rules` is stored.
    var hidesTopics = false

    init(_ traits: Set<Trait>) {
        self.traits = traits
        visitorPrefix = traits.contains(.mountedSubscribers) ? Trait.site : ""
    }

    private static func matches(_ pattern: String, _ user: String) -> Bool {
        pattern.hasSuffix("*") ? user.hasPrefix(pattern.dropLast()) : user == pattern
    }

    // MARK: Rules

    var rules: [Rule] {
        var all = visitorRules + (hidesTopics ? [.deny(Trait.site + "+/hidden")] : [])
        guard !traits.isEmpty else { return workloadRules }
        if !isDefaultAllow {
            all.append(.allow("#", to: Visitor.userPrefix + "*"))
            all.append(Rule(isAllowing: true, action: "publish", filter: "#", user: "visitor"))
        }
        return all
            + workloadRules.map {
                var rule = $0
                rule.filter = Trait.site + rule.filter
                return rule
            }
    }

    var ruleText: String {
        ([isDefaultAllow ? "default allow" : "default deny"] + rules.map(\.text))
            .joined(separator: "\n")
    }

    func allowsReading(_ topic: String, user: String) -> Bool {
        rules.first { $0.concernsReading(topic, user: user) }?.isAllowing ?? isDefaultAllow
    }

    /// Whether the client may not be connected.
    func bars(_ clientID: String, user: String) -> Bool {
        bans.contains(.client(clientID)) || bans.contains(.user(user))
            || purge.map { $0.user == nil || $0.user == user } == true
    }

    // MARK: Mount points

    private var mounts: [(prefix: String, users: [String])] {
        let own =
            (traits.contains(.mountedPublishers) ? [ClientTraits.publisherUser] : [])
            + (traits.contains(.mountedSubscribers) ? Self.subscriberUsers : [])
        return [(visitorPrefix, [Visitor.userPrefix + "*"]), (Trait.site, own)].filter {
            !$0.prefix.isEmpty && !$0.users.isEmpty
        }
    }

    /// The value of the setting `MountPoints`.
    var mountPoints: String {
        mounts.map { $0.prefix + $0.users.map { " user=\($0)" }.joined() }.joined(separator: ",")
    }

    /// The mount point of a new connection, whatever its session has had. Empty if it has none.
    func prefix(ofUser user: String) -> String {
        mounts.first { $0.users.contains { Self.matches($0, user) } }?.prefix ?? ""
    }

    /// Whether a subscriber of `#` gets the messages on this topic.
    func delivers(_ topic: String, toUser user: String) -> Bool {
        let prefix = prefix(ofUser: user)
        return topic.hasPrefix(prefix) && topic != prefix && allowsReading(topic, user: user)
    }

    /// The settings with which the tenant starts.
    var settings: [String: String] {
        var settings = mounts.isEmpty ? [:] : ["MountPoints": mountPoints]
        if traits.contains(.stamps) { settings["StampProperties"] = "user,clientID,time" }
        if traits.contains(.topicMetrics) { settings["TopicMetrics"] = "all=#,own=site/+/+" }
        if traits.contains(.fanOutQuota) {
            settings["TotalTransientFanOutBytesPerSeconds"] = "\(Trait.fanOutBytes)"
        }
        return settings
    }
}
