import Base
import MQTT

private let tenant = WorkloadKind.presence.tenant

/// A device that has the retained will "offline", and publishes a retained "online" after each
/// CONNACK. Each payload begins with the number of its connection.
final class PresenceDevice {
    /// The place of a message in the history of a client ID. A will is its connection's last.
    typealias Rank = (connection: Int, serial: Int)

    /// A shutdown postpones a will by one and a half times this.
    static let keepAliveSeconds: UInt16 = 4
    private static let pingInterval = Duration.seconds(2)

    let topic: String
    let qos: QoS
    /// Whether each connection has a new client ID. Such a device never disconnects by itself.
    let changesID: Bool
    /// Whether the device stays away when its connection has ended.
    var isSwitchedOff = false
    /// Whether a will may be postponed, so that the next connection cancels it.
    var mayPostponeWill = false
    private(set) var client: RigClient
    /// The messages of the connections that got a CONNACK, by payload.
    private(set) var ranks: [String: Rank] = [:]
    private(set) var requiredWills: [String] = []
    private let rig: Rig
    private let isStored: Bool
    /// The QoS of the last message before the device loses its connection.
    private let lastQoS: QoS
    private var connection = 0
    /// The confirmed connection, and its node's restarts at that time.
    private var accepted: (link: Rig.Link, restarts: Int)?
    /// Connections that the device has left open for a takeover.
    private var superseded: [(link: Rig.Link, restarts: Int, will: String)] = []
    private var isConfirmed = false
    private var announcement = ""
    private var announcedAt = Instant.zero
    private var due = Instant.zero
    private var breaksAt = Instant.distantFuture

    init(_ rig: Rig, number: Int, changesID: Bool, _ random: inout SeededRandom) {
        self.rig = rig
        self.changesID = changesID
        topic = "status/\(number)"
        qos = random.chance(percent: 70) ? .atLeastOnce : .exactlyOnce
        lastQoS = random.chance(percent: 25) ? .atMostOnce : qos
        isStored = !changesID && random.chance(percent: 40)
        client = RigClient(
            rig, in: tenant, "device-\(number)", version: number % 3 == 0 ? .v311 : .v5)
    }

    var description: String {
        "\(topic) (\(changesID ? "changing ID" : isStored ? "persistent" : "clean"), "
            + "QoS \(qos.rawValue) and \(lastQoS.rawValue), connection \(connection))"
    }

    var isSettled: Bool {
        isSwitchedOff
            ? client.link == nil
            : isConfirmed && client.sending.isEmpty && breaksAt == .distantFuture
    }

    /// Whether this is the status that a settled device must have.
    func isCurrent(_ status: String) -> Bool {
        isSwitchedOff ? status.hasSuffix("offline") : status == announcement
    }

    /// Publishes once more, and loses the connection while that message is on its way.
    func disturb(_ random: inout SeededRandom) {
        guard isConfirmed, !changesID, breaksAt == .distantFuture else { return }
        announce(lastQoS)
        breaksAt = rig.now + .milliseconds(1 + random.below(8))
        isSwitchedOff = random.chance(percent: 30)
    }

    func act(_ random: inout SeededRandom) {
        reviewSuperseded()
        // A broker that closes a connection postpones the will. One that dies does not.
        let isSentAway =
            accepted.map { !rig.isOpen($0.link) && rig.isAlive($0.link, in: $0.restarts) } == true
        client.receive()
        if rig.now >= breaksAt {
            let isTakeover = !isSwitchedOff && random.chance(percent: 40)
            if !isTakeover { client.cut() }
            if isTakeover, let accepted {
                superseded.append((accepted.link, accepted.restarts, will))
            }
            recordEnd(isSentAway: isSentAway || isBeingRefused, &random)
            if isTakeover { connect(&random) }
        } else if client.link == nil {
            if isConfirmed { recordEnd(isSentAway: isSentAway, &random) }
            if !isSwitchedOff, rig.now >= due { connect(&random) }
        } else if !isConfirmed {
            if client.isConnected { confirm() }
        } else if rig.now >= due {
            due = rig.now + Self.pingInterval
            client.sendRaw([0xC0, 0])
            if client.acknowledged[announcement]?.isFailure == true { announce(qos) }
        }
    }

    /// A node that cannot serve may close such a connection before the takeover reaches it.
    private func reviewSuperseded() {
        for (link, restarts, will) in superseded
        where !rig.isOpen(link) && rig.isAlive(link, in: restarts) {
            let worker = rig.rigWorkers[link.worker].worker
            if !worker.isReady || mayPostponeWill {
                requiredWills.removeAll { $0 == will }
            }
        }
        superseded.removeAll { !rig.isOpen($0.link) || !rig.isAlive($0.link, in: $0.restarts) }
    }

    /// A full disk refuses a publish of MQTT 3.x by closing the connection. That can come just
    /// before the broker sees the break.
    private var isBeingRefused: Bool {
        guard client.version != .v5, !client.sending.isEmpty, let accepted else { return false }
        let node = accepted.link.worker / rig.options.workers
        return rig.monitor?.hasLackedSpace(node, since: announcedAt) == true
    }

    private var will: String { "\(connection) offline" }

    private func recordEnd(isSentAway: Bool, _ random: inout SeededRandom) {
        if !changesID, !mayPostponeWill, !isSentAway { requiredWills.append(will) }
        (isConfirmed, breaksAt, accepted) = (false, .distantFuture, nil)
        let delayMax = random.chance(percent: 50) ? 10 : 2_000
        due = rig.now + .milliseconds((changesID ? 100 : 0) + random.below(delayMax))
    }

    private func connect(_ random: inout SeededRandom) {
        connection += 1
        due = rig.now + .milliseconds(500)
        if changesID { client = RigClient(rig, in: tenant, "\(topic)-\(connection)") }
        client.connect(
            to: rig.anyWorker(of: nil, &random), cleanStart: !isStored,
            expirySeconds: isStored ? 3_600 : 0
        ) {
            $0.keepAlive = Self.keepAliveSeconds
            $0.will = WillMessage(
                topic: Array(topic.utf8), payload: Array(will.utf8), qos: qos, retain: true)
        }
    }

    private func confirm() {
        isConfirmed = true
        accepted = client.link.map { ($0, rig.restartCount(of: $0.worker)) }
        ranks[will] = (connection, .max)
        if client.connack?.sessionPresent == true {
            client.resumeSending()
        } else {
            client.forgetSession()
        }
        announce(qos)
    }

    private func announce(_ qos: QoS) {
        announcedAt = rig.now
        let serial = ranks.count
        announcement = "\(connection) online \(serial)"
        ranks[announcement] = (connection, serial)
        client.publish(topic, announcement, qos: qos, retain: true)
    }
}
