import Base
import EventLoops
import MQTT

/// The devices of one generator. Each subscribes to a topic of its own, and reconnects with
/// exponential backoff for as long as it takes. Owned by the generator's loop.
final class FleetClients {
    private struct Client {
        let isPersistent: Bool
        let hasWill: Bool
        var node: Int
        var connection = ConnectionID.none
        /// The next attempt, the timeout of this one, or the next ping.
        var timer = TimerID.none
        var isReady = false
        var hasSubscribed = false
        var hasAbandonedConnect = false
        var failures = 0
        /// Why the client has closed its connection.
        var complaint: String?
    }

    private static let keepAliveSeconds = 300
    /// The timeouts of the TCP handshake, and of CONNACK and SUBACK together.
    private static let connectTimeout = Duration.seconds(30)
    private static let responseTimeout = Duration.seconds(60)
    /// A client tries another node after this many failures, as it would behind a load balancer.
    private static let attemptsPerNode = 4
    private static let payloadBytes = 64

    private(set) var ledger = FleetLedger()
    private unowned let loop: EventLoop
    private let plan: FleetPlan
    private let numbers: Range<Int>
    private var options = ConnectOptions()
    private var clients: [Client]
    private var random: SeededRandom
    private var moves = 0

    init(_ plan: FleetPlan, generator: Int, _ loop: EventLoop) {
        self.loop = loop
        self.plan = plan
        numbers = plan.clients(of: generator)
        random = SeededRandom(seed: UInt64(generator))
        options.source = PeerAddress(FleetPlan.generatorAddress(generator), port: 0)
        options.timeout = Self.connectTimeout
        clients = numbers.map { number in
            // Every node gets the same mix, and a will is independent of the kind of session.
            let round = number / plan.frontNodes
            return Client(
                isPersistent: round * plan.persistentPercent % 100 < plan.persistentPercent,
                hasWill: round % 100 < plan.willPercent, node: number % plan.frontNodes)
        }
    }

    var count: Int { clients.count }

    // MARK: Connecting

    func open(_ index: Int) {
        let address = PeerAddress(FleetPlan.nodeAddress(clients[index].node), port: plan.port)
        switch loop.connect(to: .ip(address), options) {
        case .started(let connection):
            clients[index].connection = connection
            loop.setSlot(connection, Int32(index))
        case .failed(let failure): ended(index, "\(failure)", isNodeGone: failure == .refused)
        }
    }

    func connected(_ index: Int) {
        var packet = ConnectPacket(
            version: .v5, cleanStart: !clients[index].isPersistent,
            keepAlive: UInt16(Self.keepAliveSeconds), clientID: name("device-", index))
        if clients[index].isPersistent { packet.properties.sessionExpiryInterval = 86_400 }
        if clients[index].hasWill {
            packet.will = WillMessage(
                topic: name("status/", index), payload: [0], qos: .atLeastOnce, retain: false)
        }
        send(index) { packet.encode(into: &$0) }
        setTimer(index, Self.responseTimeout)
    }

    /// Handles a failed attempt or a lost connection.
    func ended(_ index: Int, _ reason: String, isNodeGone: Bool = false) {
        let complaint = clients[index].complaint.take()
        ledger.counts.failures[complaint ?? reason, default: 0] += 1
        ledger.disconnect(index, isPersistent: clients[index].isPersistent)
        if clients[index].isReady {
            ledger.counts[.connectionsLost] += 1
            setReady(index, false)
        }
        clients[index].connection = .none
        let milliseconds = 1_000 << min(clients[index].failures, 4)
        clients[index].failures += 1
        if isNodeGone || clients[index].failures % Self.attemptsPerNode == 0 {
            moves += 1
            let distance = 1 + moves % (plan.frontNodes - 1)
            clients[index].node = (clients[index].node + distance) % plan.frontNodes
        }
        setTimer(index, .milliseconds(random.below(isNodeGone ? 1_000 : milliseconds)))
    }

    func timerFired(_ index: Int) {
        if clients[index].connection == .none { return open(index) }
        guard clients[index].isReady else {
            clients[index].hasAbandonedConnect = true
            return close(index, "no response in time")
        }
        send(index) { PingEncoding.pingreq(into: &$0) }
        setTimer(index, .seconds(Self.keepAliveSeconds))
    }

    private func setReady(_ index: Int, _ isReady: Bool) {
        clients[index].isReady = isReady
        ledger.counts[.ready] += isReady ? 1 : -1
        if clients[index].node == plan.frontNodes - 1 {
            ledger.counts[.readyOnLastNode] += isReady ? 1 : -1
        }
        guard isReady else { return }
        clients[index].failures = 0
        clients[index].hasSubscribed = true
        setTimer(index, .milliseconds(random.below(Self.keepAliveSeconds * 1_000)))
    }

    // MARK: Packets

    /// Publishes from a random client to one on another node, which may be offline if its session
    /// is persistent. Returns false if the two do not qualify.
    func publish() -> Bool {
        let (publisher, subscriber) = (random.below(count), random.below(count))
        let target = clients[subscriber]
        guard clients[publisher].isReady, clients[publisher].node != target.node,
            target.isPersistent ? target.hasSubscribed : target.isReady,
            let (packetID, number) = ledger.publish(
                from: publisher, to: subscriber, isPersistent: target.isPersistent, now: loop.now)
        else { return false }
        var payload = [UInt8](repeating: 0, count: Self.payloadBytes)
        payload.withUnsafeMutableBytes { $0.storeBytes(of: number, as: UInt64.self) }
        let fields = PublishFields(
            version: .v5, qos: .atLeastOnce, dup: false, retain: false, packetID: packetID,
            topicAlias: 0, messageExpiry: nil)
        send(publisher) {
            PublishEncoding.encode(
                fields, topic: name("fleet/", subscriber), forwarded: [], subscriptionIDs: [],
                payload: payload, into: &$0)
        }
        return true
    }

    func handle(_ header: FixedHeader, _ bytes: RawSpan, _ index: Int) throws(DecodeFault) {
        guard clients[index].complaint == nil else { return }
        switch try Packet.decode(header, bytes, .client(.v5)) {
        case .connack(let packet): handle(packet, index)
        case .suback(let packet):
            let code = packet.reasonCodes.first ?? .unspecifiedError
            if code.isFailure { close(index, "SUBACK \(code)") } else { setReady(index, true) }
        case .publish(let packet):
            guard packet.payload.count == Self.payloadBytes else {
                return close(index, "a damaged payload")
            }
            let number = bytes.unsafeLoadUnaligned(
                fromByteOffset: Int(packet.payload.offset), as: UInt64.self)
            ledger.receive(number, by: index, now: loop.now)
            send(index) {
                AckEncoding.write(
                    .puback, .v5, packetID: packet.packetID, reasonCode: .success, into: &$0)
            }
        case .acknowledgement:
            let packet = try AckPacket.decode(header, bytes, .client(.v5))
            let code = packet.reasonCode
            ledger.acknowledge(packet.packetID, of: index, isAccepted: !code.isFailure)
            if code.isFailure { ledger.counts.failures["PUBACK \(code)", default: 0] += 1 }
        case .disconnect(let packet):
            if packet.reasonCode == .sessionTakenOver, clients[index].isReady,
                clients[index].hasAbandonedConnect
            {
                ledger.counts[.takenOver] += 1
            }
            close(index, "DISCONNECT \(packet.reasonCode)")
        case .pingresp: break
        case .connect, .subscribe, .unsubscribe, .unsuback, .pingreq, .auth:
            close(index, "an unexpected packet")
        }
    }

    private func handle(_ packet: ConnackPacket, _ index: Int) {
        guard packet.reasonCode == .success else {
            return close(index, "CONNACK \(packet.reasonCode)")
        }
        if clients[index].isPersistent, clients[index].hasSubscribed {
            if packet.sessionPresent { return setReady(index, true) }
            ledger.counts[.sessionsLost] += 1
        }
        let options = SubscriptionOptions(
            maximumQoS: .atLeastOnce, noLocal: false, retainAsPublished: false,
            retainHandling: .send)
        let request = SubscribeRequest(
            packetID: 1, entries: [.init(filter: name("fleet/", index), options: options)])
        send(index) { request.encode(.v5, into: &$0) }
    }

    func close(_ index: Int, _ complaint: String) {
        clients[index].complaint = complaint
        loop.close(clients[index].connection, afterFlush: false)
    }

    private func name(_ prefix: String, _ index: Int) -> [UInt8] {
        Array("\(prefix)\(numbers.lowerBound + index)".utf8)
    }

    private func send(_ index: Int, _ encode: (inout ByteWriter) -> Void) {
        var writer = ByteWriter(capacity: 128)
        encode(&writer)
        let bytes = writer.array
        bytes.withUnsafeBytes { loop.append(clients[index].connection, $0) }
    }

    private func setTimer(_ index: Int, _ delay: Duration) {
        loop.cancel(clients[index].timer)
        clients[index].timer = loop.schedule(at: loop.now + delay, token: UInt64(index))
    }
}
