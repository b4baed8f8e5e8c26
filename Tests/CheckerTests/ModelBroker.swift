import Base
import Checker
import TestKit

/// A minimal, correct model of a broker. Packets go `up` to the broker, and responses and messages
/// come `down`. Each connection is ordered and advances at its own pace.
struct ModelBroker {
    enum Packet {
        case connect
        case disconnect(id: String)
        case subscribe(Subscribe)
        case unsubscribe(id: String, filter: String)
        case publish(Publish)
        /// PUBACK, or PUBREC for QoS 2.
        case acknowledge(id: String, qos: UInt8)
    }

    struct Link {
        let client: Int
        let connect: Connect
        var up: [Packet] = [.connect]
        var down: [Action] = []
        /// Whether the connection is open on the broker's side.
        var isLive = false
    }

    /// A message of QoS 1 or 2 that a session has not acknowledged.
    struct Copy {
        let publish: Publish
        let delivery: Delivery
        var group: String?
        var wasSent = false
    }

    struct Session {
        var isStored = false
        var link: Int?
        var subscriptions: [Subscribe] = []
        var queue: [Copy] = []
    }

    var random: SeededRandom
    var links: [Link] = []
    /// The session of each client.
    var sessions: [Session?]
    let tenants: [String]
    /// The retained messages, one per tenant and topic.
    var retained: [(tenant: String, publish: Publish)] = []

    /// Handles the next packet of a connection.
    mutating func serve(_ link: Int) {
        let packet = links[link].up.removeFirst()
        let client = links[link].client
        if case .connect = packet { return attach(link) }
        guard links[link].isLive, sessions[client] != nil else { return }
        switch packet {
        case .connect: break
        case .disconnect(let id):
            links[link].down.append(.ok(id: id, qos: nil))
            end(link, inOrder: true)
        case .subscribe(let subscribe):
            sessions[client]?.subscriptions.removeAll { $0.filter == subscribe.filter }
            sessions[client]?.subscriptions.append(subscribe)
            links[link].down.append(.ok(id: subscribe.id, qos: nil))
            replay(subscribe, to: client)
        case .unsubscribe(let id, let filter):
            sessions[client]?.subscriptions.removeAll { $0.filter == filter }
            links[link].down.append(.ok(id: id, qos: nil))
        case .publish(let publish):
            route(publish, of: tenants[client])
            if publish.qos > 0 { links[link].down.append(.ok(id: publish.id, qos: nil)) }
        case .acknowledge(let id, let qos):
            sessions[client]?.queue.removeAll { $0.publish.id == id }
            if qos == 2 { links[link].down.append(.acknowledge(id: id)) }
        }
    }

    private mutating func attach(_ link: Int) {
        let (client, connect) = (links[link].client, links[link].connect)
        if let old = sessions[client]?.link { end(old, inOrder: false) }
        let isResumed = !connect.isClean && sessions[client] != nil
        if !isResumed { sessions[client] = Session() }
        sessions[client]?.isStored = connect.expiry > 0
        sessions[client]?.link = link
        links[link].isLive = true
        links[link].down.append(.connected(isResumed: isResumed))
        let queue = sessions[client]?.queue ?? []
        sessions[client]?.queue = []
        for copy in queue { send(copy, to: client) }
    }

    /// Closes the connection on the broker's side.
    mutating func end(_ link: Int, inOrder: Bool) {
        let client = links[link].client
        guard links[link].isLive, let session = sessions[client] else { return }
        links[link].isLive = false
        sessions[client]?.link = nil
        let loose = session.queue.filter { $0.group != nil && $0.delivery.qos == 1 }
        sessions[client]?.queue.removeAll { $0.group != nil && $0.delivery.qos == 1 }
        if !session.isStored { sessions[client] = nil }
        for copy in loose { share(copy.publish, copy.group ?? "", of: tenants[client]) }
        if let will = links[link].connect.will, !inOrder { route(will, of: tenants[client]) }
    }

    private mutating func route(_ publish: Publish, of tenant: String) {
        if publish.isRetained {
            retained.removeAll { $0.tenant == tenant && $0.publish.topic == publish.topic }
            if !publish.isEmpty { retained.append((tenant, publish)) }
        }
        if publish.isEmpty { return }
        var groups: [String] = []
        for client in sessions.indices where tenants[client] == tenant {
            let matching = (sessions[client]?.subscriptions ?? []).filter {
                matches($0.filter, publish.topic)
            }
            let plain = matching.filter { !$0.filter.hasPrefix("$share") }
            if let qos = plain.map(\.qos).max() {
                send(copy(publish, qos: qos), to: client)
            }
            for subscribe in matching
            where subscribe.filter.hasPrefix("$share") && !groups.contains(subscribe.filter) {
                groups.append(subscribe.filter)
            }
        }
        for group in groups { share(publish, group, of: tenant) }
    }

    private mutating func share(_ publish: Publish, _ group: String, of tenant: String) {
        let members = sessions.indices.filter { client in
            tenants[client] == tenant
                && sessions[client]?.subscriptions.contains { $0.filter == group } == true
        }
        guard !members.isEmpty else { return }
        let member = members[random.below(members.count)]
        let subscribe = sessions[member]?.subscriptions.first { $0.filter == group }
        var copy = copy(publish, qos: subscribe?.qos ?? 0)
        copy.group = group
        send(copy, to: member)
    }

    private mutating func replay(_ subscribe: Subscribe, to client: Int) {
        if subscribe.filter.hasPrefix("$share") { return }
        for (tenant, publish) in retained
        where tenant == tenants[client] && matches(subscribe.filter, publish.topic) {
            send(copy(publish, qos: subscribe.qos, isRetained: true), to: client)
        }
    }

    private func copy(_ publish: Publish, qos: UInt8, isRetained: Bool = false) -> Copy {
        var delivery = Delivery(id: publish.id, topic: publish.topic, qos: min(qos, publish.qos))
        delivery.isRetained = isRetained
        return Copy(publish: publish, delivery: delivery)
    }

    private mutating func send(_ copy: Copy, to client: Int) {
        var copy = copy
        if let link = sessions[client]?.link {
            var delivery = copy.delivery
            delivery.isDuplicate = copy.wasSent
            links[link].down.append(.deliver(delivery))
            copy.wasSent = true
        }
        if copy.delivery.qos > 0 { sessions[client]?.queue.append(copy) }
    }

    private func matches(_ filter: String, _ topic: String) -> Bool {
        let inner =
            filter.hasPrefix("$share")
            ? filter.split(separator: "/", maxSplits: 2).last.map(String.init) ?? "" : filter
        return naiveMatches(Array(inner.utf8), Array(topic.utf8))
    }
}
