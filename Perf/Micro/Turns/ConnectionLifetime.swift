import Base
import KV
import MQTT
import NodeAPI
import Policy

/// Takes the connections of one worker through every event that concerns all of them at once.
///
/// All clients subscribe to one common filter, and every fourth to one of its own. Every tenth has
/// a persistent session and a will. The same number of connections always gives the same turns.
struct ConnectionLifetime {
    /// The clients that send a packet in one turn, and those that may wait for their CONNACK.
    private static let clientsPerTurn = 64
    private static let connectingMax = 4_096
    private static let keepAlive = 300
    private static let commonTopic = Array("fleet/all".utf8)

    private let count: Int
    private let pair: WorkerPair
    private var front: WorkerPair.Side { pair.front }
    private var store: WorkerPair.Side { pair.store }
    private var connected: Int { Int(front.worker.metrics[.sessionsLive]) }

    init(count: Int, _ meter: TurnMeter) {
        self.count = count
        pair = WorkerPair(meter)
    }

    func run() {
        let phases: [(String, () -> Void)] = [
            ("connect", connect), ("subscribe", subscribe), ("broadcast", broadcast),
            ("rules", changeRules), ("metrics", readMetrics), ("new-leader", changeLeaders),
            ("keep-alive", expire), ("drain", drain), ("node-death", kill),
        ]
        for (name, phase) in phases {
            pair.meter.phase = name
            phase()
        }
    }

    /// Lets each client send a packet, and waits for the responses.
    private func request(_ clients: Range<Int>, inFlight: Int, _ send: (Int) -> Void) {
        let before = front.port.writeCount
        var rest = clients
        while !rest.isEmpty {
            pair.run { clients.count - rest.count - (front.port.writeCount - before) < inFlight }
            pair.step(on: front) { rest.prefix(Self.clientsPerTurn).forEach(send) }
            rest = rest.dropFirst(Self.clientsPerTurn)
        }
        pair.run { front.port.writeCount - before == clients.count && pair.isIdle }
    }

    private func connect() {
        request(0..<count, inFlight: Self.connectingMax) { client in
            var packet = ConnectPacket(
                version: .v5, cleanStart: true, keepAlive: UInt16(Self.keepAlive),
                clientID: Array("device-\(client)".utf8))
            if client % 10 == 0 {
                packet.properties.sessionExpiryInterval = 86_400
                packet.will = WillMessage(
                    topic: Array("status/\(client)".utf8), payload: [0], qos: .atLeastOnce,
                    retain: false)
            }
            front.accept(client)
            front.receive(client) { packet.encode(into: &$0) }
        }
        pair.run { connected == count }
    }

    private func subscribe() {
        let options = SubscriptionOptions(
            maximumQoS: .atLeastOnce, noLocal: false, retainAsPublished: false,
            retainHandling: .send)
        request(0..<count, inFlight: 2 * Self.clientsPerTurn) { client in
            var filters = [Self.commonTopic]
            if client % 4 == 0 { filters.append(Array("fleet/\(client)".utf8)) }
            let packet = SubscribeRequest(
                packetID: 1, entries: filters.map { .init(filter: $0, options: options) })
            front.receive(client) { packet.encode(.v5, into: &$0) }
        }
    }

    private func broadcast() {
        let packet = ConnectPacket(version: .v5, cleanStart: true, keepAlive: 0, clientID: [])
        pair.step(on: store) {
            store.accept(0)
            store.receive(0) { packet.encode(into: &$0) }
        }
        pair.run { store.port.writeCount == 1 }
        let before = front.port.writeCount
        let publish = WorkerScenarios.publishes(1, .v5, .atMostOnce, topic: Self.commonTopic)
        pair.step(on: store) { store.receive(0) { $0.append(publish) } }
        pair.run { front.port.writeCount == before + count }
    }

    /// Changes the access rules and a tenant setting.
    private func changeRules() {
        let before = front.port.permissionCount
        front.port.authoriserEpoch += 1
        do {
            try pair.tenants.update { table throws(SettingError) in
                var overrides = TenantOverrides()
                try overrides.set("WriteTimeoutSeconds", to: "77")
                try table.store(overrides, for: .standard)
            }
        } catch {
            Output.fail("cannot change a setting: \(error)")
        }
        pair.run { front.port.permissionCount >= before + count && pair.isIdle }
    }

    private func readMetrics() {
        for side in [front, store] {
            pair.step(on: side) {
                NodeRequest.snapshot.envelope(ticket: 1, to: side.worker.address)
                    .withUnsafeBytes { side.worker.receiveOutside($0) }
                side.worker.checkWrites()
            }
            pair.run { side.port.adminResponseCount == 1 }
        }
    }

    /// Ends and begins the leadership of all inbox ranges at once, and rebuilds their owners.
    private func changeLeaders() {
        let worker = store.worker
        let output = MachineOutput(sendBuffer: worker.sendBuffer)
        let position = ApplyPosition(
            index: 0, time: worker.wallTime, version: VersionRange.supported.newest, term: 2,
            isLeader: true)
        pair.step(on: store) {
            worker.host.forEachMachine { range, machine in
                guard range.id.store == .inbox else { return }
                machine.leadershipChanged(nil, output: output)
                machine.leadershipChanged(position, output: output)
                worker.sendBuffer.send(.ownerResyncRequest, to: front.worker.address) {
                    OwnerResyncRequest(
                        range: range.id, bounds: range.bounds, term: 2, leader: worker.address,
                        isRelayed: true
                    ).encode(into: &$0)
                }
            }
        }
        pair.run(for: .seconds(1))
    }

    /// All keep-alive timers become due within seconds. A tenth of the clients have not pinged.
    private func expire() {
        pair.run(for: .seconds(Self.keepAlive / 2))
        let pinging = count / 10..<count
        request(pinging, inFlight: .max) { front.receive($0) { PingEncoding.pingreq(into: &$0) } }
        pair.run(for: .seconds(Self.keepAlive + 5))
        pair.run { connected == pinging.count }
    }

    /// Drains another tenth, and leaves the rest for the node's death.
    private func drain() {
        pair.step(on: front) { front.worker.drain() }
        pair.run { connected <= count * 8 / 10 }
    }

    private func kill() {
        front.isAlive = false
        pair.step(on: store) {
            store.worker.host.fence(front.worker.address.node, through: front.worker.client.epoch)
        }
        pair.run(for: .seconds(1))
        pair.run {
            pair.isIdle
                && store.worker.eventTotals.value(.willDisted, of: .standard) == (count + 9) / 10
        }
    }
}
