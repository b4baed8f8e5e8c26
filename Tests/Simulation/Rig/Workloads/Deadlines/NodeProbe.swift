import Base
import Broker
import KV
import MQTT
import Policy

/// Watches one node from outside, as a load balancer and its clients do.
///
/// It polls the node's readiness, keeps one subscriber connected, and regularly tries the node with
/// a new client. That client's retained message needs every store, and every node's subscriber.
final class NodeProbe {
    /// How the attempt of one new client ended.
    enum Outcome: Equatable {
        case served
        /// CONNACK had a reason code, or the process has not opened its listeners yet.
        case refused
        case failed(String)
    }

    private enum Phase {
        case idle, connecting
        case subscribing(packetID: UInt16)
        case publishing(packetID: UInt16)
    }

    private static let healthInterval = Duration.milliseconds(250)
    private static let attemptInterval = Duration.seconds(1)
    private static let refusalTimeMax = Duration.seconds(1)
    private static let attemptTimeMax = Duration.seconds(3)

    let node: Int
    let subscriber: SteadyClient
    /// What `/readyz` last said.
    private(set) var isReady = false
    private(set) var toleratedFailures = 0
    private(set) var obstacles: [String] = []
    private(set) var attemptBegan = Instant.zero
    private let rig: Rig
    private let admin: RigAdminClient
    private var client: RigClient
    private var phase = Phase.idle
    private var attempts = 0
    private var healthDue = Instant.zero

    init(_ rig: Rig, in tenant: TenantName, _ admin: RigAdminClient, node: Int) {
        self.rig = rig
        self.admin = admin
        self.node = node
        client = RigClient(rig, in: tenant, "")
        subscriber = SteadyClient(
            rig, in: tenant, "witness-\(node)", .subscriber("probe/+"), isStored: false, node: node)
    }

    /// Returns the outcome if an attempt ended in this step.
    func act(_ random: inout SeededRandom) -> Outcome? {
        if rig.now >= healthDue { pollHealth() }
        guard let outcome = advance(&random) else { return nil }
        // After DISCONNECT, the node still reads the last PUBACK.
        if outcome == .served { client.leave() } else { client.cut() }
        phase = .idle
        return outcome
    }

    private func pollHealth() {
        healthDue = rig.now + Self.healthInterval
        obstacles = rig.isServing(node) ? [] : ["not running"]
        toleratedFailures = .max
        for worker in rig.workers(of: node) where rig.isServing(node) {
            guard let health = admin.health(of: worker) else {
                obstacles.append("no response")
                continue
            }
            obstacles += health.leaderless + health.obstacles
            if health.view.service != .serving { obstacles.append("partitioned") }
            if health.view.isCatchingUp { obstacles.append("catchingUp") }
            if health.isDiskFull { obstacles.append("diskFull") }
            if health.isDraining || health.isOutOfService { obstacles.append("draining") }
            if health.isLate || health.isShortOfMemory { obstacles.append("overloaded") }
            toleratedFailures = min(toleratedFailures, health.toleratedFailures)
        }
        isReady = obstacles.isEmpty
    }

    private func advance(_ random: inout SeededRandom) -> Outcome? {
        client.receive()
        switch phase {
        case .idle:
            guard rig.now >= attemptBegan + Self.attemptInterval else { return nil }
            attempts += 1
            (attemptBegan, phase) = (rig.now, .connecting)
            client = RigClient(rig, in: client.tenant, "probe-\(node)-\(attempts)")
            if !client.connect(to: rig.anyWorker(of: node, &random)) { return .refused }
        case .connecting:
            guard let connack = client.connack else { break }
            if connack.reasonCode.isFailure {
                return rig.now < attemptBegan + Self.refusalTimeMax ? .refused : .failed("late")
            }
            phase = .subscribing(packetID: client.subscribe(["probe/\(node)"], qos: .atLeastOnce))
        case .subscribing(let packetID):
            guard let codes = client.responses[packetID] else { break }
            if codes.contains(where: \.isFailure) { return .failed("SUBACK \(codes)") }
            phase = .publishing(
                packetID: client.publish(
                    "probe/\(node)", client.clientID, qos: .atLeastOnce, retain: true))
        case .publishing(let packetID):
            guard let code = client.codes[packetID] else { break }
            if code.isFailure { return .failed("PUBACK \(code)") }
            if client.received.contains(where: { $0.payload == client.clientID }) { return .served }
        }
        if client.link == nil { return .failed("closed while \(phase)") }
        return rig.now < attemptBegan + Self.attemptTimeMax ? nil : .failed("stuck \(phase)")
    }
}
