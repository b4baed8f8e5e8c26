import Base
import MQTT

/// The kind of load that the noisy tenant of a fairness run generates.
package enum Aggression: String, Sendable, CaseIterable {
    case none
    /// Publishes at a rate above its quota.
    case quota
    /// Publishes to very many subscribers.
    case fanOut = "fan-out"
    /// Many connections publish QoS 0 to nobody, as fast as they can.
    case flood
    /// Pairs exchange QoS 0 as fast as they can, across loops and nodes.
    case pairFlood = "pair-flood"
    /// A fleet publishes to a backend and to a subscriber that never acknowledges and reconnects.
    case slowSubscriber = "slow-subscriber"
    /// The same, with the stalled subscriber in a `$oshare` group.
    case slowMember = "slow-member"
    /// Fills the queues of abandoned persistent sessions.
    case backlog
    /// Publishes QoS 1 to many connected persistent sessions.
    case broadcast
    /// Clients with many filters each connect, subscribe and disconnect.
    case subscribe
    /// Clients search many retained topics with a wildcard filter that matches none.
    case retained
    /// Clients connect with wrong passwords.
    case logins
    /// Like `subscribe`, while the tenant's administrator keeps replacing a long list of rules.
    case rules
    /// The tenant's administrator imports users with long names.
    case users
    /// Holds connections to the HTTP API open, with unfinished requests.
    case api

    /// How much load an aggressor generates. Each kind uses only some of the values.
    package struct Size: Sendable {
        package var publishers = 0
        /// Subscribers, or other connections that do not publish.
        package var clients = 0
        /// Filters of each client, retained topics, or users in one import.
        package var items = 0
        /// Messages per second of all publishers; 0 for as fast as possible.
        package var perSecond = 0.0
    }

    package var standardSize: Size {
        switch self {
        case .none: Size()
        case .quota: Size(publishers: 4, perSecond: 40_000)
        case .fanOut: Size(publishers: 1, clients: 10_000, perSecond: 2)
        case .flood: Size(publishers: 60)
        case .pairFlood: Size(publishers: 20)
        case .slowSubscriber, .slowMember: Size(publishers: 100, perSecond: 20_000)
        case .backlog: Size(publishers: 4, clients: 100)
        case .broadcast: Size(publishers: 1, clients: 1_000)
        case .subscribe: Size(clients: 200, items: 1_000)
        case .retained: Size(clients: 200, items: 100_000)
        case .logins: Size(clients: 100)
        case .rules: Size(clients: 200, items: 600)
        case .users: Size(items: 1_000)
        case .api: Size(clients: 300)
        }
    }

    /// Whether the aggressor uses the HTTP API.
    package var needsAdmin: Bool { [.rules, .users, .api].contains(self) }

    /// What a group of the aggressor's clients does.
    enum Role {
        /// Stays connected, and reconnects if it is disconnected.
        case resident
        /// Subscribes once and stays offline.
        case abandoned
        /// Publishes in noisy phases, and stays connected between them.
        case steadyPublisher
        /// Publishes in noisy phases and disconnects after each. A throttled publisher's output
        /// waits in the kernel, and closing the connection discards it.
        case publisher
        /// Connects and disconnects repeatedly in noisy phases.
        case churning
        /// Stores retained messages before the run and clears them afterwards.
        case retainer
    }

    /// The aggressor's clients, in the order in which they connect.
    func groups(_ size: Size, _ base: LoadOptions) -> [(role: Role, group: ClientGroup)] {
        var load = base
        let isUnacknowledged = [.quota, .fanOut, .flood, .pairFlood].contains(self)
        load.qos = isUnacknowledged ? .atMostOnce : .atLeastOnce
        (load.subscribeQoS, load.lag, load.retain, load.topics) = (nil, 0, false, 1)
        (load.publishers, load.subscribers) = (size.publishers, size.clients)
        load.storesSessions = self == .backlog || self == .broadcast
        load.crossesNodes = base.crossesNodes || self == .pairFlood
        func cast(_ shape: TrafficShape, _ roles: Role...) -> [(role: Role, group: ClientGroup)] {
            zip(roles, shape.groups(load)).map { (role: $0, group: $1) }
        }
        var churning = load.group("churn", size.clients)
        switch self {
        case .none, .users, .api: return []
        case .quota, .pairFlood: return cast(.pair, .resident, .publisher)
        case .fanOut: return cast(.fanOut, .resident, .steadyPublisher)
        case .flood: return cast(.publish, .publisher)
        case .backlog: return cast(.fanOut, .abandoned, .publisher)
        case .broadcast: return cast(.fanOut, .resident, .publisher)
        case .slowSubscriber, .slowMember:
            load.subscribers = 1
            var stalled = load.group("stalled", 1)
            let share = self == .slowMember ? "$oshare/stalled/" : ""
            stalled.subscriptions = [load.subscribePlan("\(share)\(load.prefix)/#")]
            stalled.acknowledges = false
            return [(role: .resident, group: stalled)] + cast(.fanIn, .resident, .publisher)
        case .subscribe, .rules:
            churning.subscriptions = [load.subscribePlan("\(load.prefix)/%i/%s/set")]
            churning.subscriptions[0].repeats = size.items
        case .logins: churning.guessesPasswords = true
        case .retained:
            var retainer = load.group("retain", 1)
            retainer.publishing = load.publishPlan("\(load.prefix)/state", streams: 1)
            retainer.publishing?.retain = true
            retainer.publishing?.topicsEach = size.items
            churning.subscriptions = [load.subscribePlan("\(load.prefix)/state/+/alarm")]
            return [(role: .retainer, group: retainer), (role: .churning, group: churning)]
        }
        return [(role: .churning, group: churning)]
    }
}
