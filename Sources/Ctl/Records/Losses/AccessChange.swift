import Base
import Policy

/// The stored rules and bans that apply to one tenant, before and after an import.
///
/// The API does not show the address and listener of a client that has left. A client therefore
/// stands for one identity at each address and listener that the rules distinguish.
struct AccessChange {
    /// One identity under the old and the new rules.
    typealias Trial = (old: RuleTrial, new: RuleTrial)

    let before, after: ClusterModel
    private(set) var tenant = TenantName.standard
    private var old: [RuleTrial.RuleSet: AccessTable] = [:]
    private var new: [RuleTrial.RuleSet: AccessTable] = [:]
    /// The old and new rules that name an address or a listener.
    private var placeRules: [AccessRule] = []
    /// An address of a network whose ban is new or longer.
    private(set) var bannedAddresses: [IPAddress] = []
    /// What the rule sets take from the readers of queues, and from delayed messages.
    private(set) var reading: [RuleRestriction] = []
    private(set) var publishing: [RuleRestriction] = []
    private var addsBans = false
    private let inspector = AccessInspector(store: ConfigurationStore())

    /// Has only the records of the whole cluster, which are parsed once for all tenants.
    init(from before: ClusterModel, to after: ClusterModel) {
        self.before = before
        self.after = after
        add(.cluster, of: nil)
    }

    func narrowed(to tenant: TenantName) -> AccessChange {
        var change = self
        change.tenant = tenant
        change.add(.tenant, of: tenant)
        return change
    }

    private mutating func add(_ set: RuleTrial.RuleSet, of owner: TenantName?) {
        old[set] = try? before.records.rules(of: owner)?.record.table()
        new[set] = try? after.records.rules(of: owner)?.record.table()
        // Within another set, rules in mosquitto's format are read differently.
        let isReread =
            new[set]?.format == .mosquitto && old[.cluster] == nil && new[.cluster] != nil
        func restrictions(_ actions: AccessRule.Actions) -> [RuleRestriction] {
            RuleRestriction(of: actions, from: isReread ? nil : old[set], to: new[set]).map { [$0] }
                ?? []
        }
        let found = (
            reading: restrictions(.subscribe), publishing: restrictions([.connect, .publish])
        )
        reading += found.reading
        publishing += found.publishing
        placeRules += [old[set], new[set]].flatMap { $0?.rules ?? [] }.filter {
            !$0.networks.isEmpty || !$0.listeners.isEmpty
        }
        for ban in after.records.page(of: StoredBan.self, in: .only(owner), limit: .max).items
        where ban.revision > before.records.revision {
            addsBans = true
            if case .network(let network) = ban.record.target {
                bannedAddresses.append(network.address)
            }
        }
    }

    var deniesPrefixes: Bool { new.values.contains(where: \.deniesBehindPrefix) }
    var restrictsPublishers: Bool { addsBans || !publishing.isEmpty }

    func trial(of client: ClientIdentity) -> Trial {
        var trial = (old: RuleTrial(client), new: RuleTrial(client))
        trial.old.tables = old
        trial.new.tables = new
        return trial
    }

    /// Whether only the import bans the client at that time.
    func bans(_ clientID: String, user: String, from address: IPAddress?, at time: WallTime) -> Bool
    {
        logins(clientID, user, address, listener: "").contains {
            after.records.bans($0, time) && !before.records.bans($0, time)
        }
    }

    /// `address` is nil if it is unknown.
    func identities(_ clientID: String, user: String, address: IPAddress? = nil) -> [ClientIdentity]
    {
        func matches(_ patterns: [AccessRule.NamePattern], _ names: String...) -> Bool {
            patterns.isEmpty
                || patterns.contains { pattern in names.contains { pattern.matches(ExactName($0)) }
                }
        }
        let rules = placeRules.filter {
            matches($0.clients, clientID) && matches($0.users, user, "\(tenant)/\(user)")
        }
        let possible = Set(rules.flatMap(\.networks).map { Optional($0.address) } + [nil])
        let addresses = address == nil ? possible : [address]
        let listeners = rules.flatMap(\.listeners).map { pattern in
            switch pattern {
            case .exact(let name), .prefix(let name): name.text
            }
        }
        // No rule names a listener with a space.
        return Set(listeners + [" "]).flatMap { listener in
            addresses.flatMap { logins(clientID, user, $0, listener: listener) }
        }
    }

    /// Rules in mosquitto's format see whether the user name had the tenant as its prefix.
    private func logins(_ clientID: String, _ user: String, _ address: IPAddress?, listener: String)
        -> [ClientIdentity]
    {
        (tenant == .standard || user.isEmpty ? [false] : [false, true]).map { hasPrefix in
            var inspector = inspector
            inspector.rule.fromUsername = hasPrefix
            return inspector.identity(
                login: hasPrefix ? "\(tenant)/\(user)" : user, in: tenant, clientID: clientID,
                address: address, listener: listener)
        }
    }
}
