import Base
import MQTT
import NodeAPI

private let tenant = WorkloadKind.resubscribers.tenant

/// A persistent session whose subscriptions are added and removed, by its client and by admin
/// requests.
///
/// At the end, the session must have exactly the subscriptions that were last acknowledged, and
/// must receive only the messages that match them.
final class ResubscribingClient: Workload {
    private enum PendingRequest {
        /// Requested by the client on a connection.
        case client(packetID: UInt16, connection: Int)
        /// Requested through the admin API on a worker, which always responds unless its node
        /// crashes.
        case admin(ticket: UInt64, worker: Int, restartCount: Int)
    }

    private struct Change {
        var filter: String
        var isWanted: Bool
        var pendingRequest: PendingRequest
    }

    /// The expected state of the subscription to a filter.
    private enum FilterState {
        case wanted
        case unwanted
        /// The outcome of the last change is unknown.
        case unknown
    }

    private static let filters = ["w/0", "w/+", "w/1/#"]
    private static let options = SubscriptionOptions(
        maximumQoS: .atLeastOnce, noLocal: false, retainAsPublished: false, retainHandling: .send)
    private static let topics = ["w/0", "w/1", "w/1/2"]
    /// The number of steps within which a command with an unknown outcome takes effect, if it ever
    /// does.
    private static let commandSteps = 200

    let client: RigClient
    private let world: World
    private let rig: Rig
    private let admin: RigAdminClient
    private var change: Change?
    /// Until this step, a change with an unknown outcome may still take effect.
    private var restsUntil = 0
    private var filterStates: [String: FilterState] = [:]
    /// The number of acknowledged changes.
    private(set) var changes = 0

    init(_ world: World) {
        self.world = world
        rig = world.rig
        admin = world.admin
        client = RigClient(rig, in: tenant, "wanderer")
        for filter in Self.filters { filterStates[filter] = .unwanted }
    }

    private var name: AdminSessionName {
        AdminSessionName(tenant: tenant, clientID: Array(client.clientID.utf8))
    }

    /// Whether no change is in flight and the state of every filter is known.
    var isSettled: Bool {
        client.isConnected && change == nil && !filterStates.values.contains(.unknown)
    }

    func act(_ random: inout SeededRandom, _ journal: inout Journal) {
        let (step, isQuiet) = (rig.steps, !world.isLoaded)
        client.receive()
        if client.link == nil, random.chance(percent: 10) {
            let worker = random.below(rig.rigWorkers.count)
            client.connect(to: worker, cleanStart: false, expirySeconds: 3_600)
        }
        // Mail from a partitioned node arrives when the partition heals.
        if world.history.isRecovering { restsUntil = max(restsUntil, step + Self.commandSteps) }
        if let change {
            see(change, step)
        } else if step < restsUntil, filterStates.values.contains(.unknown) {
            return
        } else if let unknown = Self.filters.first(where: { filterStates[$0] == .unknown }) {
            begin(unknown, isWanted: true, &random)
        } else if world.publishes(&random) {
            let filter = Self.filters[random.below(Self.filters.count)]
            begin(filter, isWanted: filterStates[filter] == .unwanted, &random)
        }
        if !isQuiet, client.isConnected, random.below(1_000) < 3 { client.cut() }
    }

    private func begin(_ filter: String, isWanted: Bool, _ random: inout SeededRandom) {
        // The session exists only after the first connection.
        guard client.isConnected else { return }
        let pendingRequest: PendingRequest
        if random.chance(percent: 50) {
            let packetID =
                isWanted
                ? client.subscribe([filter], qos: .atLeastOnce) : client.unsubscribe([filter])
            pendingRequest = .client(packetID: packetID, connection: client.connectionCount)
        } else {
            let worker = random.below(rig.rigWorkers.count)
            guard rig.isServing(worker / rig.options.workers) else { return }
            let subscription = AdminSubscription(
                filter: Array(filter.utf8), options: Self.options)
            let ticket =
                isWanted
                ? admin.post(to: worker) { [name] in $0.subscribe(name, subscription, $1) }
                : admin.post(to: worker) { [name] in
                    $0.unsubscribe(name, filter: subscription.filter, $1)
                }
            pendingRequest = .admin(
                ticket: ticket, worker: worker, restartCount: rig.restartCount(of: worker))
        }
        change = Change(filter: filter, isWanted: isWanted, pendingRequest: pendingRequest)
    }

    private func see(_ change: Change, _ step: Int) {
        switch change.pendingRequest {
        case .client(let packetID, let connection):
            if let codes = client.responses[packetID], connection == client.connectionCount {
                end(change, isDone: codes.allSatisfy { !$0.isFailure }, step)
            } else if connection != client.connectionCount || !client.isConnected {
                end(change, isDone: false, step)
            }
        case .admin(let ticket, let worker, let restartCount):
            switch admin.respond(ticket, by: worker) {
            case .done: end(change, isDone: true, step)
            case .refused(.notFound) where !change.isWanted: end(change, isDone: true, step)
            case nil where rig.restartCount(of: worker) == restartCount: break
            default: end(change, isDone: false, step)
            }
        }
    }

    private func end(_ change: Change, isDone: Bool, _ step: Int) {
        filterStates[change.filter] = isDone ? change.isWanted ? .wanted : .unwanted : .unknown
        if isDone { changes += 1 } else { restsUntil = step + Self.commandSteps }
        self.change = nil
    }

    private var wanted: [String] { Self.filters.filter { filterStates[$0] == .wanted } }

    /// The final check. Lists the session's subscriptions, then publishes messages to test them.
    func finish() {
        let (response, value) = world.call { [name] in $0.subscriptions(name, skip: 0, $1) }
        guard let page = value?.items else {
            return world.fail("\(client.clientID): listing subscriptions gave \(response as Any)")
        }
        let found = page.map { String(decoding: $0.filter, as: UTF8.self) }
        if Set(found) != Set(wanted) {
            world.fail("\(client.clientID) has subscribed to \(found), not to \(wanted)")
        }
        for topic in Self.topics {
            var message = AdminMessage(topic: Array(topic.utf8))
            message.qos = .atLeastOnce
            message.payload = Array("last \(client.clientID)".utf8)
            let request = NodeRequest.publish(AdminPublish(tenant: tenant, message: message))
            world.retry("the last publish") { world.ask(request)?.isPublished == true }
        }
        world.wait(200)
    }

    func verify(_ journal: inout Journal) {
        for topic in Self.topics {
            let isOwed = wanted.contains { Journal.matches($0, topic) }
            let count = client.received.filter {
                $0.topic == topic && $0.payload == "last \(client.clientID)"
            }.count
            if (count > 0) != isOwed {
                journal.fail("\(client.clientID) with \(wanted) got \(count) of \(topic)")
            }
        }
    }
}
