import Base
import EventLoops
import MQTT

/// The options that are common to all scenarios: the parsed command line of `apus-perf`.
package struct LoadOptions: Sendable {
    package var target: TargetOptions
    /// The processes of the broker under test, on this host.
    package var brokerPIDs: [Int32] = []
    /// The admin port on which an Apus broker reports the memory of its tables.
    package var admin: AdminProbe?
    /// How the broker is described in reports.
    package var brokerName = ""
    package var brokerLoops: Int?
    package var loops = 1
    package var poller = PollerKind.epoll
    package var seed: UInt64 = 1
    package var prefix = "apus-perf"
    package var publishers: Int?
    package var subscribers: Int?
    package var topics: Int?
    package var qos = QoS.atMostOnce
    package var subscribeQoS: QoS?
    package var payloadBytes = 64
    package var payload: PayloadTemplate?
    package var window = 100
    package var lag = 0
    package var retain = false
    /// Messages per second of all publishers together; 0 for as fast as possible.
    package var perSecond = 0.0
    /// Connections opened per second; 0 for as fast as possible.
    package var connectsPerSecond = 0.0
    package var openingMax = 64
    package var warmUp = Duration.seconds(2)
    package var duration = Duration.seconds(10)
    package var drain = Duration.seconds(10)
    /// The total number of messages of all publishers, all of which are measured; 0 for no limit.
    package var limit = 0
    package var countsSystemCalls = false
    package var comparesPayload = true
    package var responseTime = ResponseTime()
    /// Whether subscribers use persistent sessions while they are connected.
    package var storesSessions = false
    /// Whether persistent sessions stay in the broker after the run.
    package var keepsSessions = false
    /// How long the persistent subscribers are disconnected, in the middle of `duration`.
    package var offline = Duration.zero
    /// Whether subscriber `i` connects to the address after that of publisher `i`.
    package var crossesNodes = false
    /// Whether each publisher has a persistent session, a will and a subscription to commands.
    package var publishesAsDevices = false
    /// The number of filters of each client in the `idle` and `storm` scenarios.
    package var subscriptionsEach = 1
    /// For a scenario file: when its first stage begins, and this generator's part of it.
    package var start: WallTime?
    package var shard: ShardPlan?

    package init(target: TargetOptions) { self.target = target }

    /// The warm-up time before measuring begins. There is none if the number of messages is
    /// limited.
    var warmUpSpan: Duration { limit > 0 ? .zero : warmUp }

    /// Sets the rate so that each publisher of these groups sends one message every `interval`
    /// milliseconds.
    package mutating func publish(everyMilliseconds interval: Double, _ groups: [ClientGroup]) {
        let publishers = groups.reduce(0) { $0 + ($1.publishing == nil ? 0 : $1.count) }
        perSecond = 1000 / interval * Double(publishers)
    }

    /// Builds a plan for these groups from the other options.
    package func plan(_ groups: [ClientGroup]) -> LoadPlan {
        var plan = LoadPlan(target: target, groups: groups)
        plan.loops = loops
        plan.poller = poller
        plan.seed = seed
        plan.openingMax = openingMax
        plan.comparesPayload = comparesPayload
        return plan
    }

    func publishPlan(_ topic: String, streams: Int) -> PublishPlan {
        var plan = PublishPlan(topic: TextPattern(topic), qos: qos, streams: streams)
        plan.retain = retain
        plan.payloadBytes = max(payloadBytes, 16)
        plan.payload = payload
        plan.window = window
        plan.lag = qos == .atMostOnce ? lag : 0
        return plan
    }

    func group(_ name: String, _ count: Int) -> ClientGroup {
        var group = ClientGroup(
            name: name, count: count, clientID: TextPattern("\(prefix)-\(name)-\(seed)-%i"))
        group.responseTime = responseTime
        return group
    }

    func subscribePlan(_ filter: String) -> SubscribePlan {
        SubscribePlan(filter: TextPattern(filter), qos: subscribeQoS ?? qos)
    }
}

/// The topology of publishers and subscribers in a throughput scenario.
package enum TrafficShape: String, Sendable, CaseIterable {
    /// Publisher `i` to subscriber `i`.
    case pair
    /// The publishers are divided among the subscribers by wildcard filters.
    case fanIn = "fan-in"
    /// Every publisher to every subscriber.
    case fanOut = "fan-out"
    /// Every publisher to one `$share` group.
    case shared
    /// Publishers only.
    case publish = "pub"
    /// Subscribers only.
    case subscribe = "sub"

    /// The client groups. Subscribers come first, if there are any.
    package func groups(_ options: LoadOptions) -> [ClientGroup] {
        switch self {
        case .pair: pair(options)
        case .fanIn: fanIn(options)
        case .fanOut: fanOut(options)
        case .shared: shared(options)
        case .publish: [publishers(options, topic: "\(options.prefix)/%i")]
        case .subscribe: [subscribers(options, ["\(options.prefix)/%i"], 1)]
        }
    }

    private func publishers(
        _ options: LoadOptions, topic: String, default count: Int = 1, copies: Int = 1
    ) -> ClientGroup {
        let count = options.publishers ?? count
        var group = options.group("pub", count)
        group.firstNumber = 0
        group.publishing = options.publishPlan(topic, streams: count)
        group.publishing?.copies = copies
        if options.publishesAsDevices {
            (group.cleanStart, group.sessionExpiry) = (false, 3600)
            group.subscriptions = [options.subscribePlan("\(options.prefix)-commands/%i/#")]
            group.will = StatusMessage(
                topic: TextPattern("\(options.prefix)-status/%i"), payload: TextPattern("offline"))
        }
        return group
    }

    private func subscribers(
        _ options: LoadOptions, _ filters: [String], _ count: Int
    ) -> ClientGroup {
        var group = options.group("sub", options.subscribers ?? count)
        group.firstNumber = 0
        group.subscriptions = filters.map(options.subscribePlan)
        group.addressOffset = options.crossesNodes ? 1 : 0
        if options.storesSessions {
            group.cleanStart = false
            group.sessionExpiry = 3600
        }
        return group
    }

    private func pair(_ options: LoadOptions) -> [ClientGroup] {
        let publishers = publishers(options, topic: "\(options.prefix)/%i")
        var changed = options
        changed.subscribers = publishers.count
        var subscribers = subscribers(changed, ["\(options.prefix)/%i"], 1)
        subscribers.expectation = .own(first: 0)
        return [subscribers, publishers]
    }

    private func fanIn(_ options: LoadOptions) -> [ClientGroup] {
        var subscribers = subscribers(options, ["\(options.prefix)/%i/#"], 1)
        var publishers = publishers(
            options, topic: "\(options.prefix)/%mod_\(subscribers.count)/%i", default: 100)
        let topicsEach = max((options.topics ?? 0) / max(publishers.count, 1), 1)
        publishers.publishing?.topicsEach = topicsEach
        subscribers.ignoresOrder = topicsEach > 1
        subscribers.expectation = .dealt(
            first: 0, streams: publishers.count, among: subscribers.count)
        return [subscribers, publishers]
    }

    private func fanOut(_ options: LoadOptions) -> [ClientGroup] {
        let publisherCount = options.publishers ?? 1
        let topics = options.topics ?? publisherCount
        var subscribers = subscribers(
            options, (0..<topics).map { "\(options.prefix)/\($0)" }, 100)
        subscribers.expectation = .every(first: 0, streams: publisherCount)
        return [
            subscribers,
            publishers(
                options, topic: "\(options.prefix)/%mod_\(topics)", copies: subscribers.count),
        ]
    }

    private func shared(_ options: LoadOptions) -> [ClientGroup] {
        var subscribers = subscribers(options, ["$share/apus-perf/\(options.prefix)/#"], 4)
        let publishers = publishers(options, topic: "\(options.prefix)/%i")
        subscribers.expectation = .shared(first: 0, streams: publishers.count)
        return [subscribers, publishers]
    }
}
