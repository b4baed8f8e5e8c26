import Checker

/// A single fault to inject into a correct history.
struct Mutation: Sendable, CustomStringConvertible {
    let description: String
    let invariant: Invariant
    /// Other invariants that the fault may also violate.
    var consequences: Set<Invariant> = []
    /// Returns the history with the fault, or nil if the history has no suitable event.
    let apply: @Sendable (ModelRun) -> [Event]?

    static let all = [
        lose("a persistent session misses a message", by: 2, .storedDelivery),
        lose("a session that is online misses a message", by: 0, .subscribed),
        repeats, swap, otherTenant, loseWill, inventWill, oldValue, loseValue, secondConnection,
        loseSession, secondMember, revoked, otherTopic,
    ]

    // MARK: Finding and editing events

    private static func deliveries(
        _ run: ModelRun, on connection: Int? = nil, from: Int = 0,
        where isWanted: (Delivery) -> Bool = { _ in true }
    ) -> [(index: Int, delivery: Delivery)] {
        run.events.indices.compactMap { index in
            guard index >= from, case .deliver(let delivery) = run.events[index].action,
                connection == nil || run.events[index].connection == connection,
                isWanted(delivery)
            else { return nil }
            return (index, delivery)
        }
    }

    /// Removes the deliveries and acknowledgements of a message, on one connection or on all.
    private static func without(
        _ id: String, _ events: [Event], on connection: Int? = nil
    ) -> [Event] {
        events.filter { event in
            if connection != nil && event.connection != connection { return true }
            switch event.action {
            case .deliver(let delivery): return delivery.id != id
            case .acknowledge(let acknowledged): return acknowledged != id
            default: return true
            }
        }
    }

    private static func inserting(_ actions: [Action], _ run: ModelRun, at index: Int, on: Int)
        -> [Event]
    {
        let time = run.events[index].time
        var events = run.events
        events.insert(
            contentsOf: actions.map { Event(time: time, connection: on, $0) }, at: index + 1)
        return events
    }

    // MARK: Faults

    private static func lose(_ name: String, by client: Int, _ invariant: Invariant) -> Mutation {
        Mutation(description: name, invariant: invariant) { run in
            let connection = run.current[client]
            return deliveries(run, on: connection, from: run.lastRound) { $0.qos > 0 }.last.map {
                without($0.delivery.id, run.events, on: connection)
            }
        }
    }

    private static let repeats = Mutation(
        description: "a QoS 2 message is delivered twice", invariant: .exactlyOnce
    ) { run in
        deliveries(run) { $0.qos == 2 }.first.map {
            inserting(
                [.deliver($0.delivery)], run, at: $0.index, on: run.events[$0.index].connection)
        }
    }

    private static let swap = Mutation(
        description: "two messages are swapped", invariant: .order
    ) { run in
        // Each client publishes twice to one topic in the last round.
        let row = deliveries(run, on: run.current[0], from: run.lastRound) { $0.topic == "a/1" }
        let published = run.events.filter {
            if case .publish(let publish) = $0.action { return publish.topic == "a/1" }
            return false
        }
        func publisher(_ id: String) -> Int? {
            published.first {
                if case .publish(let publish) = $0.action { return publish.id == id }
                return false
            }?.connection
        }
        guard let first = row.first,
            let second = row.dropFirst().first(where: {
                publisher($0.delivery.id) == publisher(first.delivery.id)
            })
        else { return nil }
        let names = [
            first.delivery.id: second.delivery.id, second.delivery.id: first.delivery.id,
        ]
        return renaming(names, run.events, on: run.current[0])
    }

    private static let otherTenant = Mutation(
        description: "a message goes to another tenant", invariant: .tenants
    ) { run in
        deliveries(run, on: run.current[0]).first.map {
            inserting([.deliver($0.delivery)], run, at: $0.index, on: run.current[2])
        }
    }

    private static let otherTopic = Mutation(
        description: "a message arrives under another topic", invariant: .cause
    ) { run in
        guard let position = deliveries(run, on: run.current[0]).last else { return nil }
        var events = run.events
        var delivery = position.delivery
        delivery.topic = "a/2/3"
        events[position.index].action = .deliver(delivery)
        return events
    }

    private static let loseWill = Mutation(
        description: "a will is lost", invariant: .will
    ) { run in
        var owed: [Int: String] = [:]
        for event in run.events {
            if case .connect(let connect) = event.action {
                owed[event.connection] = connect.will?.id
            }
            // After a DISCONNECT, the will may or may not be published.
            if case .disconnect = event.action { owed[event.connection] = nil }
        }
        return deliveries(run) { owed.values.contains($0.id) }.first.map {
            without($0.delivery.id, run.events)
        }
    }

    private static let inventWill = Mutation(
        description: "the will of a connected client is published", invariant: .will
    ) { run in
        for event in run.events {
            guard case .connect(let connect) = event.action, let will = connect.will,
                run.current[4] == event.connection
            else { continue }
            let delivery = Delivery(id: will.id, topic: will.topic, qos: 1)
            return inserting([.deliver(delivery)], run, at: run.lastRound, on: run.current[0])
        }
        return nil
    }

    private static let oldValue = Mutation(
        description: "a subscriber gets a stale retained message", invariant: .retained
    ) { run in
        renaming([run.newValue: run.oldValue], run.events, on: run.current[4])
    }

    private static let loseValue = Mutation(
        description: "a subscriber gets no retained message", invariant: .retained
    ) { run in
        without(run.newValue, run.events, on: run.current[4])
    }

    private static func renaming(
        _ names: [String: String], _ events: [Event], on connection: Int
    ) -> [Event] {
        events.map { event in
            guard event.connection == connection else { return event }
            var event = event
            if case .deliver(var delivery) = event.action {
                delivery.id = names[delivery.id] ?? delivery.id
                event.action = .deliver(delivery)
            } else if case .acknowledge(let id) = event.action {
                event.action = .acknowledge(id: names[id] ?? id)
            }
            return event
        }
    }

    private static let secondConnection = Mutation(
        description: "a connection stays alive after a takeover", invariant: .oneConnection
    ) { run in
        var clients: [Int: String] = [:]
        var live: [String: Int] = [:]
        for (index, event) in run.events.enumerated() {
            if case .connect(let connect) = event.action {
                clients[event.connection] = "\(connect.tenant)/\(connect.client)"
            }
            guard let client = clients[event.connection] else { continue }
            if case .closed = event.action, live[client] == event.connection { live[client] = nil }
            guard case .connected = event.action else { continue }
            if let old = live[client] {
                let publish = Publish(id: "new", topic: "b", qos: 1)
                return inserting(
                    [.publish(publish), .ok(id: "new", qos: nil)], run, at: index, on: old)
            }
            live[client] = event.connection
        }
        return nil
    }

    private static let loseSession = Mutation(
        description: "a persistent session is lost", invariant: .sessionExpiry,
        consequences: [.cause]
    ) { run in
        var events = run.events
        for index in events.indices.reversed() {
            guard case .connected(isResumed: true) = events[index].action else { continue }
            events[index].action = .connected(isResumed: false)
            return events
        }
        return nil
    }

    private static let secondMember = Mutation(
        description: "two members of a group get a message", invariant: .sharedOnce
    ) { run in
        deliveries(run, from: run.lastRound) { $0.topic == "s/1" }.first.map { destination in
            let tenant = run.current.firstIndex(of: run.events[destination.index].connection) ?? 0
            let other = run.current.indices.first {
                $0 >= ModelRun.watchers && $0 != tenant
                    && ModelRun.tenants[$0] == ModelRun.tenants[tenant]
            }
            return inserting(
                [.deliver(destination.delivery)], run, at: destination.index,
                on: run.current[other ?? 0])
        }
    }

    private static let revoked = Mutation(
        description: "a client gets messages after its permission is revoked", invariant: .revoked
    ) { run in
        let permission = Permission(id: "r", tenant: "x", client: "client-0", filter: "a/#")
        return inserting(
            [.revoke(permission), .ok(id: "r", qos: nil)], run, at: run.events.count / 2, on: 0)
    }
}
