import MQTT
import Policy

/// Demands a reason in the scenario for every drop, refusal and disconnect. That a drop was
/// counted is no excuse.
///
/// It knows only the settings and the faults, and calls none of the product's rules. Workloads
/// check the single messages and dead letters.
final class ReasonChecker {
    /// Nodes measure their disks once a second, and gossip needs five to report a death.
    private static let diskReportTime = 7_000
    private static let unavailable: [ReasonCode] = [
        .serverUnavailable, .serverBusy, .serverShuttingDown, .useAnotherServer, .unspecifiedError,
        .implementationSpecificError, .keepAliveTimeout, .sessionTakenOver,
    ]

    private let world: World
    private let scenario: SimulatedScenario
    /// When each node was last seen with a full disk, and unable to store for any reason.
    private var fullAt: [Int: Int] = [:]
    private var unableAt: [Int: Int] = [:]

    init(_ world: World) {
        self.world = world
        scenario = world.scenario
    }

    /// Call it after each step.
    func observeDisks() {
        guard scenario.has(.fullDisk) else { return }
        let rig = world.rig
        for node in rig.disks.indices {
            if rig.disks[node].isFull { fullAt[node] = world.now }
            if rig.disks[node].isFull || !rig.isServing(node)
                || rig.severed.contains(where: { $0.from == node || $0.to == node })
            {
                unableAt[node] = world.now
            }
        }
    }

    func checkMemory() {
        for node in world.members where scenario.has(.memoryMiB) {
            let used = world.rig.monitor?.memory(of: node, world.rig) ?? 0
            world.expect(
                used <= scenario[.memoryMiB] << 20 * 11 / 10,
                "node \(node) exceeds its memory limit, with \(used >> 10) KiB")
        }
    }

    /// Whether full disks may have left a range without a majority that can store.
    private var lacksDiskSpace: Bool {
        let since = world.now - Self.diskReportTime
        let voters = scenario.has(.voterChange) ? 1 : min(scenario[.voters], scenario[.nodes])
        return fullAt.values.contains { $0 > since }
            && 2 * unableAt.values.count { $0 > since } >= voters
    }

    private func limitsQueues(of workload: WorkloadKind?) -> Bool {
        switch workload {
        case .sessions: scenario.has(.slowQueueLength)
        case .streams: scenario.has(.queueLength)
        case .fleet: scenario.has(.queueLength) || scenario.has(.quota)
        default: false
        }
    }

    // MARK: Refusals and disconnects

    func judge(_ refusal: Refusal) {

        guard !hasReason(refusal) else { return }
        let code = refusal.code.map { "\($0)" } ?? "no code"
        world.fail(
            "\(refusal.client.tenant): nothing explains \(code) in a \(refusal.kind) "
                + "of \(refusal.client.clientID) \(world.obstacles)"
        )
    }

    private func hasReason(_ refusal: Refusal) -> Bool {
        let workload = WorkloadKind(of: refusal.client.tenant)
        let isDisturbed = world.isDisturbed(since: world.now)
        // A DISCONNECT cannot be sent in the middle of a download.
        guard let code = refusal.code else {
            return isDisturbed || refusal.client.slowLink != nil && limitsQueues(of: workload)
        }
        if isDisturbed, Self.unavailable.contains(code) { return true }
        // A shortage of memory may refuse those who cause it, before the acknowledgement.
        let lacksMemory = workload == .fleet && scenario.has(.memoryMiB)
        switch code {
        case .quotaExceeded:
            if refusal.kind == .disconnect, workload == .groups {
                return scenario.has(.ackTimeoutSeconds)
            }
            return limitsQueues(of: workload) || lacksMemory || lacksDiskSpace
        case .serverBusy, .implementationSpecificError: return lacksMemory
        case .notAuthorized:
            return workload == .fleet && refusal.kind == .connect && scenario.has(.denyTopic)
        case .administrativeAction:
            return scenario.allowsDataLoss || workload == .wills
                || workload == .sessions && scenario.has(.adminRequests)
        default: return false
        }
    }

    // MARK: Drops

    func checkDrops() {
        let totals = world.totals
        for workload in scenario.workloads {
            for tenant in workload.tenants(in: scenario) {
                for reason in DropReason.allCases where !hasReason(reason, in: workload) {
                    let count = totals.reduce(0) { $0 + $1.value(reason, of: tenant) }
                    let event = world.rig.events.first {
                        $0.drop?.reason == reason && $0.tenant == tenant.text
                    }
                    world.expect(
                        count == 0,
                        "\(workload): nothing explains \(count) drops as \(reason) "
                            + (event?.logLine ?? "")
                    )
                }
            }
        }
    }

    private func hasReason(_ reason: DropReason, in workload: WorkloadKind) -> Bool {
        let isDisturbed = world.isDisturbed(since: 0)
        switch reason {
        case .sessionClosed, .channelError: return workload.endsSessions || isDisturbed
        case .overflow: return limitsQueues(of: workload)
        case .resourceExhausted, .queueBudget: return workload == .fleet && scenario.has(.quota)
        case .noSubPermission:
            if workload == .sessions { return scenario.has(.denyCleanMembers) }
            return workload == .fleet
                && (scenario.has(.denyTopic)
                    || scenario.has(.changeLogins) && limitsQueues(of: workload))
        case .expired:
            // Readers and sinks count the gap of a restored stream as one message.
            if workload == .streams, scenario.has(.restore) { return true }
            if workload == .sinks, scenario.has(.restore), scenario.has(.sinkReadsStream) {
                return true
            }
            return workload == .expiry || workload == .fleet && scenario.has(.commandExpirySeconds)
                || workload == .streams && scenario.has(.keepSeconds)
                || workload == .sinks && scenario.has(.outageMaxAgeSeconds)
                    && scenario.has(.destinationOutage)
        case .offlineQoS0: return workload == .sessions || workload == .presence && isDisturbed
        case .slowConsumer: return workload == .sessions
        case .groupUnavailable:
            return workload.endsSessions
                || workload == .groups && scenario.has(.groupEndsWithMembers) && isDisturbed
        case .willSuppressed, .storeError: return isDisturbed
        case .diskFull: return scenario.has(.fullDisk)
        case .memoryPressure: return workload == .fleet && scenario.has(.memoryMiB)
        case .noPubPermission: return workload == .fleet && scenario.has(.denyTopic)
        case .noLocal, .oversize, .mailboxFull, .publishRate, .fanoutLimit,
            .invalidTopic, .retainRefused, .loopLate, .receiverRefused:
            return false
        }
    }
}
