import Base
import MQTT
import Policy

/// A simulated client with its role: publisher or subscriber.
final class SimulatedActor {
    enum Kind: Equatable, Sendable {
        case publisher
        case subscriber(String)
    }

    let client: RigClient
    let kind: Kind
    let isStored: Bool
    /// Whether the run never disconnects this client on purpose.
    let isLeftAlone: Bool
    /// The Receive Maximum in its CONNECT.
    var receiveMaximum = UInt16.max
    var packetSizeMax: UInt32?
    /// Whether an operator may have deleted its persistent session.
    var mayLoseSession = false
    var will: WillMessage?
    var retainHandling = SubscriptionOptions.RetainHandling.send
    /// Apply to the messages that it publishes.
    var padding = 0
    var expirySeconds: UInt32?
    private let rig: Rig
    /// A connection that the client no longer reads. It is tracked until the server closes it.
    private struct Abandoned {
        let link: Rig.Link
        /// The node's restart count when the connection was abandoned.
        let restartCount: Int
        var since: Int?
    }

    private var abandoned: [Abandoned] = []
    /// The spans of steps during which the broker delivered to an abandoned connection, until that
    /// connection's node crashed.
    private var diedUnread: [ClosedRange<Int>] = []
    private var hasHandledConnack = false
    private var asked: UInt16?
    /// The step of the SUBACK since which the session has had its subscription without a gap.
    private(set) var subscribedSince: Int?
    /// The step of the first SUBACK on each connection. Key 0 stands for all connections of a
    /// persistent session.
    private(set) var firstSubscribed: [Int: Int] = [:]
    /// For each key of `firstSubscribed`, the last step in which its connection was open.
    private var lastOpen: [Int: Int] = [:]
    private var serials: [String: Int] = [:]
    /// The step in which each received message arrived.
    private(set) var receivedAt: [Int] = []
    /// The step in which each of the client's publishes was acknowledged.
    private(set) var acknowledgedAt: [Int] = []

    init(
        _ rig: Rig, in tenant: TenantName, _ name: String, _ kind: Kind, isStored: Bool,
        isLeftAlone: Bool = false,
        version: ProtocolVersion = .v5
    ) {
        self.rig = rig
        self.kind = kind
        self.isStored = isStored
        self.isLeftAlone = isLeftAlone
        client = RigClient(rig, in: tenant, name, version: version)
        if kind == .publisher { client.role = .publisher }
    }

    /// Whether this is a subscriber that is not a member of a shared subscription.
    var isPlainSubscriber: Bool {
        switch kind {
        case .publisher: false
        case .subscriber(let filter): !filter.hasPrefix("$")
        }
    }

    var filter: String {
        switch kind {
        case .publisher: ""
        case .subscriber(let filter): filter
        }
    }

    var canAct: Bool { client.isConnected && hasHandledConnack }

    var isSettled: Bool {
        canAct && client.sending.isEmpty && asked == nil
            && (kind == .publisher || subscribedSince != nil)
    }

    /// The step in which each payload first arrived.
    var firstArrivals: [String: Int] {
        Dictionary(zip(client.received.map(\.payload), receivedAt), uniquingKeysWith: min)
    }

    func wasSubscribed(from first: Int, through last: Int) -> Bool {
        firstSubscribed.contains { $0.value < first && last < lastOpen[$0.key] ?? 0 }
    }

    // MARK: Acting

    func connect(to worker: Int) {
        hasHandledConnack = false
        asked = nil
        if !isStored { subscribedSince = nil }
        client.connect(to: worker, cleanStart: !isStored, expirySeconds: isStored ? 3_600 : 0) {
            $0.properties.receiveMaximum = receiveMaximum
            $0.properties.maximumPacketSize = packetSizeMax
            $0.will = will
        }
    }

    /// Opens a new connection while the old one is still open.
    func takeOver(_ worker: Int) {
        abandon()
        connect(to: worker)
    }

    /// Drops the connection without DISCONNECT.
    func cut() {
        abandon()
        client.cut()
    }

    /// Drops the connection and what it knows of its session, and subscribes again. If it has
    /// missed the CONNACK of a new session, the next one has Session Present.
    func forgetSession() {
        cut()
        client.forgetSession()
        subscribedSince = nil
    }

    private func abandon() {
        guard let link = client.link else { return }
        abandoned.append(Abandoned(link: link, restartCount: rig.restartCount(of: link.worker)))
    }

    /// Whether a group's message that was sent in this step may have gone to an abandoned
    /// connection, and been lost with that connection's node.
    func mayHaveHeld(_ step: Int) -> Bool { diedUnread.contains { $0.contains(step) } }

    /// Retains a message on a topic that only this client writes, or clears it.
    func retain(
        _ topic: String, _ qos: QoS, isClearing: Bool, _ journal: inout RetainedJournal
    ) {
        let serial = serials[topic, default: 0]
        serials[topic] = serial + 1
        let payload = isClearing ? "" : "\(client.clientID) \(topic) \(serial)"
        journal.recordWrite(topic, payload)
        client.publish(topic, payload, qos: qos, retain: true)
    }

    /// Returns the payload.
    @discardableResult
    func publish(
        _ topic: String, _ qos: QoS, retain: Bool = false, _ step: Int, _ journal: inout Journal
    ) -> String {
        let orderingKey = "\(client.clientID) \(topic) \(qos.rawValue)"
        let serial = serials[orderingKey, default: 0]
        serials[orderingKey] = serial + 1
        let payload = "\(orderingKey) \(serial)"
        journal.recordSent(
            payload, topic: topic, qos: qos, step: step, connection: client.connectionCount,
            expirySeconds: expirySeconds)
        let every = rig.options.largeEvery
        let isLarge = every > 0 && (serial + step) % every == 0
        let padding = isLarge ? max(padding, RigMonitor.largeBytesMin + step % 4_000) : padding
        client.publish(
            topic, payload, qos: qos, retain: retain, padding: padding, expirySeconds: expirySeconds
        )
        return payload
    }

    // MARK: Receiving

    func receive(_ step: Int, _ journal: inout Journal) {
        client.receive()
        while receivedAt.count < client.received.count { receivedAt.append(step) }
        while acknowledgedAt.count < client.acknowledgedInOrder.count {
            acknowledgedAt.append(step)
        }
        watchAbandoned(step, &journal)
        if client.isConnected, let link = client.link, rig.isOpen(link) {
            lastOpen[isStored ? 0 : client.connectionCount] = step
        }
        if !hasHandledConnack, client.isConnected { handleConnack(&journal) }
        if let asked, let codes = client.responses[asked] {
            self.asked = nil
            if codes.allSatisfy({ !$0.isFailure }) {
                subscribedSince = step
                let lifetime = isStored ? 0 : client.connectionCount
                firstSubscribed[lifetime] = firstSubscribed[lifetime] ?? step
            } else {
                subscribe()
            }
        }
    }

    private static let unreadSteps = 50

    private func watchAbandoned(_ step: Int, _ journal: inout Journal) {
        guard !abandoned.isEmpty else { return }
        for at in abandoned.indices {
            let one = abandoned[at]
            // Messages that were sent shortly before are not read either.
            abandoned[at].since = one.since ?? step - Self.unreadSteps
            _ = rig.take(one.link)
            if rig.isForgotten(one.link), !rig.isAlive(one.link, in: one.restartCount) {
                diedUnread.append((one.since ?? step)...step)
            }
        }
        abandoned.removeAll { rig.isForgotten($0.link) }
        // An old connection on a partitioned node that has been fenced does not count.
        if client.isConnected,
            abandoned.contains(where: { rig.isOpen($0.link) && !rig.isBehind($0.link) })
        {
            journal.fail("\(client.clientID) has two owners at step \(step)")
        }
    }

    /// Whether the cluster has ended the connection with its node, which has not closed it yet.
    var isFenced: Bool { client.link.map { rig.isBehind($0) } ?? false }

    private func handleConnack(_ journal: inout Journal) {
        hasHandledConnack = true
        let isResumed = client.connack?.sessionPresent == true
        if isResumed {
            for (_, message) in client.sending where !message.isReleased {
                journal.recordResent(
                    message.payload, mayHaveMissedRefusal: client.mayHaveMissedRefusal(of: message),
                    followsRestore: rig.restoreCount > 0)
            }
            client.resumeSending()
            journal.repeated.formUnion(client.repeated)
        } else {
            if isStored, client.connectionCount > 1, subscribedSince != nil, !mayLoseSession {
                journal.fail("\(client.clientID) lost its persistent session")
            }
            client.forgetSession()
            subscribedSince = nil
        }
        if kind != .publisher, subscribedSince == nil { subscribe() }
    }

    private func subscribe() { asked = client.subscribe([filter], retainHandling: retainHandling) }
}
