import MQTT
import Policy

/// Watches every PUBLISH that any client receives, and fails the run at one that is not allowed.
///
/// | The broker must not write a message | It knows that from |
/// |---|---|
/// | outside the client's mount point, or with another topic | `PolicyHistory`, the publishers |
/// | that a rule denies, or to a client that is banned or being deleted | `PolicyHistory` |
/// | that is older than the deletion of its tenant | `PolicyHistory`, the publishers |
/// | before the callback has allowed a subscription on that connection | `ModelCallback` |
/// | that has expired, or lacks its stamp | the publishers |
/// | beyond the Maximum Packet Size or the Receive Maximum | the CONNECT |
/// | beyond the quota for fan-out | the trait |
///
/// The policy is the one that the client's node had in the turn in which it wrote the message. The
/// checker calls none of the product's rules. It also fails the run if a client logs in between the
/// purge of its tenant and the creation of the next one.
final class DeliveryChecker {
    /// A PUBLISH as it was on the wire, with its alias resolved.
    struct Delivery {
        let packet: PublishPacket
        let name: FeatureName
        let payload: String
        let size: Int
        let properties: [UInt8]
        let written: TurnStamp
    }

    /// The messages that clients have sent with one payload.
    private struct Publication {
        var topics: Set<String> = []
        var sentAt = 0
        var acknowledgedAt: Int?
        var expirySeconds: UInt32?
        var publishers: Set<String> = []
    }

    /// A delivery whose access is not judged yet, and the revision of its node when it was read.
    private struct Open {
        let delivery: Delivery
        let client: RigClient
        let connection: WatchedConnection
        let revision: UInt64
    }

    /// The expiry is rounded to seconds, and the nodes' times differ a little.
    private static let expirySlack = 1_700
    /// The trips over the slowest link by which a node's time may lag; see `ExpiryWorkload`.
    private static let slowLinkTrips = 6
    /// The seconds of quota that a process may have saved up.
    private static let burstSeconds = 2

    /// The traits that have made a difference to some delivery.
    private(set) var reached: Set<Trait> = []
    /// The tenants whose purge has finished, and that nobody has begun to create again.
    var deletedTenants: Set<TenantName> = []
    private unowned let world: World
    private var publications: [TenantName: [String: Publication]] = [:]
    private var open: [Open] = []
    /// For each process and tenant with a quota, the bytes for clean sessions since the first one.
    private var fanOuts: [String: (since: Int, bytes: Int, largest: Int)] = [:]

    init(_ world: World) { self.world = world }

    // MARK: Publishers

    func recordSent(
        _ payload: String, to topic: String, expirySeconds: UInt32?, by client: RigClient
    ) {
        guard !payload.isEmpty else { return }
        var one = publications[client.tenant]?[payload] ?? Publication()
        one.topics.insert(topic)
        (one.sentAt, one.acknowledgedAt) = (world.now, nil)
        one.publishers.insert(client.clientID)
        one.expirySeconds = expirySeconds
        publications[client.tenant, default: [:]][payload] = one
    }

    func recordAcknowledged(_ payload: String, to client: RigClient) {
        publications[client.tenant]?[payload]?.acknowledgedAt = world.now
    }

    // MARK: Subscribers

    func watch(_ packet: ConnectPacket, of client: RigClient, as user: String, to worker: Int)
        -> WatchedConnection
    {
        let connection = WatchedConnection(
            packet, user: user, to: worker, of: world.rig,
            earlierGrants: world.services.callback.grantCount(of: client))
        connection.followsDeletion = deletedTenants.contains(client.tenant)
        return connection
    }

    func record(_ connack: ConnackPacket, at client: RigClient, on connection: WatchedConnection) {
        connection.connackRevision = revision(of: connection)
        if !connack.reasonCode.isFailure, connection.followsDeletion,
            deletedTenants.contains(client.tenant)
        {
            world.fail("\(client.tenant): \(client.clientID) logged in to a deleted tenant")
        }
    }

    private func revision(of connection: WatchedConnection) -> UInt64 {
        let rig = world.rig
        return rig.stampsRevisions ? rig.configuration(of: connection.node).snapshot.revision : 0
    }

    func check(_ delivery: Delivery, at client: RigClient, on connection: WatchedConnection) {
        let one = Open(
            delivery: delivery, client: client, connection: connection,
            revision: revision(of: connection))
        let packet = delivery.packet
        if delivery.size > connection.properties.maximumPacketSize ?? .max {
            fail(one, "that exceeds its Maximum Packet Size")
        }
        if packet.qos != .atMostOnce, !connection.admits(packet.packetID) {
            fail(one, "beyond its Receive Maximum")
        }
        if packet.topic.isEmpty { reached.insert(.aliases) }
        checkReview(one)
        checkFanOut(one)
        // A stream keeps a message for its own time, and a repetition began before the expiry.
        if !delivery.name.isReplay, !packet.dup { checkAge(one) }
        checkStamp(one)
        guard let history = world.policies[client.tenant] else { return }
        history.isChanging ? open.append(one) : checkAccess(one, history)
    }

    /// Judges the deliveries that have waited for the revision of a change.
    func checkOpen() {
        open.removeAll { one in
            guard let history = world.policies[one.client.tenant] else { return true }
            if !history.isChanging { checkAccess(one, history) }
            return !history.isChanging
        }
    }

    private func fail(_ one: Open, _ reason: String) {
        let (delivery, client) = (one.delivery, one.client)
        world.fail(
            "\(client.tenant): \(client.clientID) got a message \(reason) [\(delivery.payload) as "
                + "\(delivery.name.adding("")), written at \(delivery.written.time)]")
    }

    private func publication(of one: Open) -> Publication? {
        publications[one.client.tenant]?[one.delivery.payload]
    }

    private func has(_ trait: Trait, _ one: Open) -> Bool {
        world.rig.traits[one.client.tenant]?.contains(trait) == true
    }

    private func checkAccess(_ one: Open, _ history: PolicyHistory) {
        let (delivery, connection, user) = (one.delivery, one.connection, one.connection.user)
        let policies = history.possible(from: delivery.written.revision, through: one.revision)
            .filter { !$0.bars(one.client.clientID, user: user) }
        guard !policies.isEmpty else { return fail(one, "while it was banned or deleted") }
        // The notice of a gap in a replay is no message of a publisher.
        if delivery.name.isReplay, delivery.payload.isEmpty { return }
        let sent = publication(of: one)
        let prefixes = history.possible(
            from: connection.firstRevision, through: connection.connackRevision
        ).map { $0.prefix(ofUser: user) }
        let topics = prefixes.map { $0 + delivery.name.topic }.filter {
            sent?.topics.contains($0) != false
        }
        guard !topics.isEmpty, !delivery.name.topic.isEmpty else {
            return fail(one, "that was not published below its mount point")
        }
        if !policies.contains(where: { policy in
            topics.contains { policy.allowsReading($0, user: user) }
        }) {
            fail(one, "that a rule denies")
        }
        if let sent, policies.allSatisfy({ sent.sentAt < $0.deletedAt ?? 0 }) {
            fail(one, "of a deleted tenant")
        }
        if !prefixes.contains("") { reached.insert(.mountedSubscribers) }
        for trait in [Trait.mountedPublishers, .topicMetrics] where has(trait, one) {
            reached.insert(trait)
        }
    }

    private func checkReview(_ one: Open) {
        let callback = world.services.callback
        guard callback.judges(one.connection.user, in: one.client.tenant) else { return }
        if callback.grantCount(of: one.client) == one.connection.earlierGrants {
            fail(one, "before the callback had allowed its subscription")
        }
        if one.client.connack?.sessionPresent == true { reached.insert(.callback) }
    }

    private func checkAge(_ one: Open) {
        if one.delivery.packet.messageExpiry == 0 { return fail(one, "with no time left") }
        // Nothing ages while all machines reboot, and `ExpiryWorkload` covers skewed clocks.
        guard let sent = publication(of: one), let seconds = sent.expirySeconds,
            let start = sent.acknowledgedAt, !world.rig.areClocksApart,
            world.history.rebooted.isEmpty
        else { return }
        let lag = Self.slowLinkTrips * Int(world.rig.slowestLink.nanoseconds / 1_000_000)
        if one.delivery.written.time > start + 1_000 * Int(seconds) + Self.expirySlack + lag {
            fail(one, "that had expired")
        }
    }

    private func checkStamp(_ one: Open) {
        guard has(.stamps, one), one.client.version == .v5,
            let publishers = publication(of: one)?.publishers
        else { return }
        let bytes = one.delivery.properties
        let isStamped = publishers.contains { name in
            let stamp = Array("apus-client".utf8) + [0, UInt8(name.utf8.count)] + name.utf8
            return bytes.indices.contains { bytes[$0...].starts(with: stamp) }
        }
        if !isStamped {
            fail(one, "without the stamp of its publisher")
        }
        reached.insert(.stamps)
    }

    /// Counts only the payloads of live messages to plain subscribers, so it errs low.
    private func checkFanOut(_ one: Open) {
        let (delivery, connection) = (one.delivery, one.connection)
        guard has(.fanOutQuota, one), connection.isClean, !delivery.packet.retain,
            one.client.clientID.hasPrefix(Trait.cleanReader.rawValue)
        else { return }
        let key = "\(one.client.tenant) \(connection.node) \(connection.restartCount)"
        var used = fanOuts[key] ?? (delivery.written.time, 0, 0)
        used.bytes += Int(delivery.packet.payload.count)
        used.largest = max(used.largest, Int(delivery.packet.payload.count))
        fanOuts[key] = used
        let time = delivery.written.time - used.since + 1_000 * Self.burstSeconds
        if used.bytes - used.largest > Trait.fanOutBytes * time / 1_000 {
            fail(one, "beyond the tenant's quota for fan-out")
        }
    }
}
