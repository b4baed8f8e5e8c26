import Base
import Checker
import TestKit

/// Runs random clients against a `ModelBroker` and records the history.
///
/// Clients 0 to 3 are watchers. Each tenant has two, one of them with a persistent session. They
/// stay connected and subscribe to everything except the shared topics. The other clients connect
/// and disconnect.
struct ModelRun {
    static let tenants = ["x", "x", "y", "y"] + (0..<8).map { $0 % 2 == 0 ? "x" : "y" }
    static let watchers = 4

    private(set) var events: [Event] = []
    /// The index of the first event of the last round, in which all clients are connected.
    private(set) var lastRound = 0
    private(set) var oldValue = ""
    private(set) var newValue = ""
    /// The last connection of each client, numbered from 1 as in the history.
    private(set) var current = [Int](repeating: 0, count: tenants.count)

    private var broker: ModelBroker
    private var random: SeededRandom
    private var time: UInt64 = 0
    private var ids = 0
    /// Connections that the client has not closed.
    private var open: [Int] = []
    private var connected: Set<Int> = []

    init(seed: Seed, steps: Int) {
        random = seed.random()
        broker = ModelBroker(
            random: SeededRandom(seed: seed.value + 1),
            sessions: Array(repeating: nil, count: Self.tenants.count), tenants: Self.tenants)
        for client in 0..<Self.watchers {
            connect(client)
            settle()
            for filter in ["a/#", "will/#"] { subscribe(client, filter, qos: 2) }
        }
        settle()
        for _ in 0..<steps { step() }
        settle()
        finish()
    }

    /// Reconnects all clients, lets them subscribe and publish, and delivers everything in flight.
    private mutating func finish() {
        time += 60_000_000
        // Retain two values on a/1. Clients of tenant x that subscribe now must receive the second.
        oldValue = publish(0, "a/1", qos: 1, isRetained: true)
        settle()
        newValue = publish(0, "a/1", qos: 1, isRetained: true)
        settle()
        for client in Self.watchers..<Self.tenants.count { connect(client) }
        settle()
        for client in Self.watchers..<Self.tenants.count {
            subscribe(client, "a/+", qos: 1)
            subscribe(client, "$share/g/s/+", qos: 1)
        }
        settle()
        lastRound = events.count
        for client in 0..<Self.tenants.count {
            for topic in ["a/1", "a/1", "s/1"] {
                publish(client, topic, qos: 1 + UInt8(client % 2))
            }
        }
        settle()
        for client in 0..<Self.tenants.count { publish(client, "b", qos: 1) }
        settle()
        note(0, .settled)
    }

    private mutating func note(_ link: Int, _ action: Action) {
        time += UInt64(random.below(5000))
        events.append(Event(time: time, connection: link, action))
    }

    private mutating func id(_ letter: String) -> String {
        ids += 1
        return "\(letter)\(ids)"
    }

    // MARK: Steps

    private mutating func step() {
        switch random.below(10) {
        case 0...2: act()
        case 3...5: serve()
        default: read()
        }
    }

    private mutating func settle() {
        while read() || serve() {}
    }

    @discardableResult
    private mutating func serve() -> Bool {
        let waiting = broker.links.indices.filter { link in
            !broker.links[link].up.isEmpty || broker.links[link].isLive && !open.contains(link)
        }
        guard !waiting.isEmpty else { return false }
        let link = waiting[random.below(waiting.count)]
        // The broker may detect a client's close at any time, and then discards the packets that it
        // has not read.
        if !open.contains(link) && (broker.links[link].up.isEmpty || random.chance(percent: 30)) {
            broker.links[link].up = []
            broker.end(link, inOrder: false)
        } else {
            broker.serve(link)
        }
        return true
    }

    @discardableResult
    private mutating func read() -> Bool {
        let waiting = open.filter { link in
            !broker.links[link].down.isEmpty
                || connected.contains(link) && !broker.links[link].isLive
        }
        guard !waiting.isEmpty else { return false }
        let link = waiting[random.below(waiting.count)]
        if broker.links[link].down.isEmpty {
            close(link)
            return true
        }
        let action = broker.links[link].down.removeFirst()
        note(link + 1, action)
        if case .connected = action { connected.insert(link) }
        guard case .deliver(let delivery) = action, delivery.qos > 0 else { return true }
        if delivery.qos == 1 { note(link + 1, .acknowledge(id: delivery.id)) }
        broker.links[link].up.append(.acknowledge(id: delivery.id, qos: delivery.qos))
        return true
    }

    private mutating func close(_ link: Int) {
        note(link + 1, .closed)
        open.removeAll { $0 == link }
    }

    // MARK: Clients

    private mutating func act() {
        let client = random.below(Self.tenants.count)
        let link = current[client] - 1
        guard link >= 0, connected.contains(link), open.contains(link) else {
            if client >= Self.watchers && !open.contains(link) { connect(client) }
            return
        }
        let qos = UInt8(random.below(3))
        switch random.below(20) {
        case 0...12: publish(client, ["a/1", "a/2", "s/1", "s/2", "b"][random.below(5)], qos: qos)
        case _ where client < Self.watchers: break
        case 13...15:
            subscribe(client, ["a/1", "a/+", "$share/g/s/+"][random.below(3)], qos: max(1, qos))
        case 16:
            let id = id("u")
            note(link + 1, .unsubscribe(id: id, filter: "a/+"))
            broker.links[link].up.append(.unsubscribe(id: id, filter: "a/+"))
        case 17:
            let id = id("d")
            note(link + 1, .disconnect(id: id, keepsWill: false))
            broker.links[link].up.append(.disconnect(id: id))
        case 18: close(link)
        default: connect(client)
        }
    }

    private mutating func connect(_ client: Int) {
        var connect = Connect(tenant: Self.tenants[client], client: "client-\(client)")
        connect.isClean = client % 4 < 2
        connect.expiry = connect.isClean ? 0 : Connect.forever
        connect.keepAlive = 5
        if client >= Self.watchers {
            connect.will = Publish(id: id("w"), topic: "will/\(client)", qos: 1)
        }
        broker.links.append(ModelBroker.Link(client: client, connect: connect))
        open.append(broker.links.count - 1)
        current[client] = broker.links.count
        note(current[client], .connect(connect))
    }

    private mutating func subscribe(_ client: Int, _ filter: String, qos: UInt8) {
        let subscribe = Subscribe(id: id("s"), filter: filter, qos: qos)
        note(current[client], .subscribe(subscribe))
        broker.links[current[client] - 1].up.append(.subscribe(subscribe))
    }

    @discardableResult
    private mutating func publish(
        _ client: Int, _ topic: String, qos: UInt8, isRetained: Bool = false
    ) -> String {
        var publish = Publish(id: id("m"), topic: topic, qos: qos)
        // Retain nothing after `oldValue`: a newer value would allow a subscriber to miss the
        // earlier one.
        publish.isRetained = isRetained || oldValue.isEmpty && random.chance(percent: 15)
        publish.isEmpty = !isRetained && publish.isRetained && random.chance(percent: 20)
        note(current[client], .publish(publish))
        broker.links[current[client] - 1].up.append(.publish(publish))
        return publish.id
    }
}
