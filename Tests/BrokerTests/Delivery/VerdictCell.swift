import Base
import Broker
import MQTT
import NodeAPI
import NodeSetup
import Policy
import Queues
import Simulation
import Testing

/// One cell of `VerdictTests`: a reader that gets the topics `m/#` by one way, and a probe message
/// that meets one reason.
struct VerdictCell {
    struct Way: CustomTestStringConvertible {
        enum Path {
            /// The reader is connected, and has room.
            case immediate
            /// Several messages of one read are copied to several readers.
            case copied
            /// The message waits behind an unacknowledged one.
            case queued
            case offline, direct, retained
        }

        let path: Path
        var prefix = ""
        var isPersistent = false
        var qos = QoS.atLeastOnce

        var isStream: Bool { prefix.hasPrefix("$stream") }

        var testDescription: String {
            "\(path) \(prefix)# \(isPersistent ? "persistent" : "clean") QoS \(qos.rawValue)"
        }
    }

    enum Reason: CaseIterable {
        case none, rule, prefixRule, mountPoint, revokedLogin, expiry, size, fanOutLimit
        /// The packet has just the Maximum Packet Size once its mount point is removed.
        case exactSize
        /// The Receive Maximum is used up.
        case window
        case slowReader
        /// The session has been resumed, and the authorizer has not responded.
        case review
    }

    static let ways: [Way] =
        [QoS.atMostOnce, .atLeastOnce].flatMap { qos in
            [
                Way(path: .immediate, qos: qos), Way(path: .copied, qos: qos),
                Way(path: .immediate, isPersistent: true, qos: qos),
                Way(path: .immediate, prefix: "$share/g/", qos: qos),
                Way(path: .immediate, prefix: "$share/g/", isPersistent: true, qos: qos),
            ]
        } + [
            Way(path: .immediate, prefix: "$share/g/", isPersistent: true, qos: .exactlyOnce),
            Way(path: .immediate, prefix: "$oshare/g/", isPersistent: true),
            Way(path: .queued), Way(path: .queued, prefix: "$oshare/g/"),
            Way(path: .offline, isPersistent: true),
            Way(path: .direct, isPersistent: true),
            Way(path: .direct, prefix: "$share/g/", isPersistent: true),
            Way(path: .direct, prefix: "$oshare/g/", isPersistent: true),
            Way(path: .retained), Way(path: .retained, isPersistent: true),
            Way(path: .immediate, prefix: "$stream/s/"),
            Way(path: .immediate, prefix: "$stream/s/", isPersistent: true),
        ]

    private static let packetSizeMax = 127
    private static let probe = "probe"

    let stage: RigStage
    let reader: RigClient
    private let publisher: RigClient
    private let admin: RigAdminClient
    private var clients: [RigClient]
    private let way: Way
    private let reason: Reason
    private let rules: FileAuthoriser
    private let authorizer = ScriptedAuthoriser { _ in .now(ScriptedAuthoriser.free) }

    private var isMounted: Bool { reason == .mountPoint || reason == .exactSize }
    /// `m/#` also matches the parent level, which is outside the mount point `m/`.
    private var topic: String { reason == .mountPoint ? "m" : "m/x" }
    var publishedCount: Int { way.path == .copied ? 4 : 1 }
    var probeCount: Int { reader.received.count { $0.payload == Self.probe } }

    init(_ way: Way, _ reason: Reason) throws {
        (self.way, self.reason) = (way, reason)
        rules = FileAuthoriser(try RigStage.table("default allow\n"))
        var overrides = TenantOverrides()
        try overrides.set("ExtendedTopics", to: "true")
        if reason == .mountPoint || reason == .exactSize {
            try overrides.set("MountPoints", to: "m/ user=reader")
        }
        if reason == .fanOutLimit {
            try overrides.set("TotalTransientFanOutBytesPerSeconds", to: "1000000000")
        }
        let (settings, authoriser) = (
            overrides, reason == .review ? authorizer as any Authoriser : rules
        )
        let cluster = try QueueStage {
            try? $0.tenants.update { table throws(SettingError) in
                try table.store(settings, for: .standard)
            }
            $0.authoriser = authoriser
            $0.direct = .eager()
            $0.direct.isEnabled = way.path == .direct
            if reason == .fanOutLimit { $0.throttler = ProbeThrottler() }
        }
        if way.isStream {
            let stream = StoredStream("s", in: .standard, number: 1, topics: ["m/#"])
            cluster.trace(Reconciler(try cluster.store(stream)))
        }
        stage = cluster.stage
        admin = cluster.admin
        publisher = stage.client("publisher", to: 1)
        reader = RigClient(stage.rig, "reader")
        clients = [publisher, reader]
        connectReader()
        if way.path != .retained { subscribeReader() }
        if way.path == .copied {
            let other = stage.client("other", user: "other")
            _ = stage.subscribe(other, "m/#", qos: way.qos)
            clients.append(other)
        }
    }

    func total(_ id: MetricID) -> Int {
        stage.rig.rigWorkers.reduce(0) { $0 + Int($1.worker.metrics[id]) }
    }

    private func wait(_ span: Duration = .milliseconds(200)) { stage.pass(clients, for: span) }

    private func connectReader() {
        stage.connect(
            reader, user: "reader", expiry: way.isPersistent ? 600 : 0,
            cleanStart: !way.isPersistent
        ) {
            if reason == .window || way.path == .queued { $0.properties.receiveMaximum = 1 }
            if reason == .size || reason == .exactSize {
                $0.properties.maximumPacketSize = UInt32(Self.packetSizeMax)
            }
        }
        wait()
    }

    private func subscribeReader() {
        _ = reader.subscribe([way.prefix + (isMounted ? "#" : "m/#")], qos: way.qos)
        wait()
    }

    // MARK: The probe

    /// The size of the probe's payload.
    private var payloadBytes: Int {
        // The fixed header, the topic `x`, the packet ID and the length of the properties.
        let overhead = 2 + 3 + (way.qos == .atMostOnce ? 0 : 2) + 1
        if reason == .size { return Self.packetSizeMax }
        if reason == .exactSize, !way.isStream { return Self.packetSizeMax - overhead }
        return reason == .fanOutLimit ? ProbeThrottler.bytesMin : Self.probe.count
    }

    func publishProbe() throws {
        if way.path == .direct { makeDirect() }
        obstructReader()
        let waits = way.path == .queued || way.path == .offline || way.path == .retained
        // A message that waits must obey the rules of its delivery.
        if !waits { try applyRules() }
        for _ in 0..<publishedCount {
            publisher.publish(
                topic, Self.probe, qos: way.qos, retain: way.path == .retained,
                padding: payloadBytes - Self.probe.count,
                expirySeconds: reason != .expiry ? nil : waits ? 1 : 0)
        }
        stage.pass(
            reason == .slowReader ? [publisher] : clients,
            for: .milliseconds(reason == .expiry ? 2_100 : 300))
        if waits { try applyRules() }
        if way.path == .offline { connectReader() }
        if way.path == .retained { subscribeReader() }
    }

    private func makeDirect() {
        for number in 0..<10 {
            publisher.publish("m/warm", "\(number)", qos: .atLeastOnce)
            wait(.milliseconds(60))
        }
        #expect(total(.deliveriesDirect) > 0)
    }

    private func obstructReader() {
        if reason == .review, way.isPersistent {
            reader.cut()
            authorizer.change { action in
                guard case .subscribe = action else { return .now(ScriptedAuthoriser.free) }
                return .later(ScriptedAuthoriser.free)
            }
            if way.path != .offline { connectReader() }
        }
        if reason == .window || way.path == .queued || reason == .slowReader {
            _ = reader.subscribe([isMounted ? "filler" : "flood"], qos: .atLeastOnce)
            wait()
        }
        if reason == .window || way.path == .queued {
            reader.defersAcknowledgements = true
            publisher.publish(isMounted ? "m/filler" : "flood", "filler", qos: .atLeastOnce)
            wait()
        }
        for _ in 0..<(reason == .slowReader ? 60 : 0) {
            publisher.publish("flood", "flood", padding: 120_000)
            stage.pass([publisher], turns: 3)
        }
        if way.path == .offline { reader.cut() }
    }

    func applyRules() throws {
        let rule: String
        switch reason {
        case .rule: rule = "deny subscribe m/x"
        case .prefixRule:
            rule = "deny subscribe \(way.prefix.isEmpty ? "$share/g/" : way.prefix)m/x"
        case .revokedLogin: rule = "deny connect"
        case .none, .mountPoint, .expiry, .size, .fanOutLimit, .exactSize, .window, .slowReader,
            .review:
            return
        }
        rules.reload(try RigStage.table("\(rule) user=reader\ndefault allow\n"))
    }

    /// Removes whatever only delays the probe.
    func release() {
        reader.defersAcknowledgements = false
        reader.sendDeferred()
        authorizer.respond()
        wait(.seconds(1))
    }

    /// The findings of `why` about the probe.
    func findings() throws -> [Finding] {
        wait()
        let name = AdminSessionName(tenant: .standard, clientID: Array("reader".utf8))
        let role: DeliveryCheck.Role =
            way.isStream ? .unsubscribed : way.prefix.isEmpty ? .subscriber : .groupMember
        var check = DeliveryCheck(
            role, name, topic: Array(topic.utf8), qos: way.qos, payloadBytes: payloadBytes)
        let session: AdminSession? = admin.fetch { $0.session(name, $1) }
        check.token = try #require(session?.owner?.token)
        guard case .diagnostic(let response)? = admin.ask(.diagnostic(.check(check))),
            case .findings(let found) = response.outcome
        else {
            Issue.record("the worker has not responded with findings")
            return []
        }
        return found
    }
}

/// Has no fan-out bytes for the probe, which is the only large message.
private struct ProbeThrottler: Throttler {
    static let bytesMin = 1_000

    func hasResource(_ resource: ResourceType, amount: Int, tenant: TenantName) -> Bool {
        resource != .totalTransientFanOutBytesPerSeconds || amount < Self.bytesMin
    }
}
