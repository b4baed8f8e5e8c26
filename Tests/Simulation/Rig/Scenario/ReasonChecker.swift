import Base
import MQTT
import Policy

/// Demands a reason in the scenario for every drop, refusal and disconnect. That a drop was
/// counted is no excuse.
///
/// It knows only the settings, the faults and the kinds of clients, and calls none of the product's
/// rules. A fault excuses only what happens during it and its aftermath. Workloads check the single
/// messages and dead letters.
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
    /// The drops that have been judged, and when.
    private var judged = EventTotals()
    private var judgedAt = 0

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

    private func limitsQueues(of workload: WorkloadKind?, since time: Int) -> Bool {
        switch workload {
        case .sessions: scenario.has(.slowQueueLength)
        case .streams: scenario.has(.queueLength)
        case .fleet: scenario.has(.queueLength) || world.isAffected(by: .quota, since: time)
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
        let limitsQueues = limitsQueues(of: workload, since: world.now)
        if let workload, traitsExplain(refusal, in: workload) { return true }
        if workload == .platform, platformExplains(refusal) { return true }
        // A DISCONNECT cannot be sent in the middle of a download.
        guard let code = refusal.code else {
            return isDisturbed || refusal.client.slowLink != nil && limitsQueues
        }
        if isDisturbed, Self.unavailable.contains(code) { return true }
        // A shortage of memory may refuse those who cause it, before the acknowledgement.
        let lacksMemory = workload == .fleet && scenario.has(.memoryMiB)
        switch code {
        case .quotaExceeded:
            if refusal.kind == .disconnect, workload == .groups {
                return scenario.has(.ackTimeoutSeconds)
            }
            return limitsQueues || lacksMemory || lacksDiskSpace
        case .serverBusy, .implementationSpecificError: return lacksMemory
        case .notAuthorized:
            return workload == .fleet && refusal.kind == .connect
                && world.isAffected(by: .denyTopic, since: world.now)
        case .sessionTakenOver: return workload == .backlogs
        case .administrativeAction:
            return scenario.allowsDataLoss || workload == .wills || workload == .backlogs
                || workload == .sessions && scenario.has(.adminRequests)
        default: return false
        }
    }

    private func traitsExplain(_ refusal: Refusal, in workload: WorkloadKind)
        -> Bool
    {
        func follows(_ kind: Fault.Kind) -> Bool {
            world.isAffected(by: kind, in: workload, since: world.now)
        }
        let client = refusal.client
        // MQTT 3.x has no DISCONNECT from the server.
        let code = refusal.code ?? (client.version == .v5 ? nil : .notAuthorized)
        guard client.tenant == workload.tenant else { return false }
        // A publisher may release a QoS 2 message of its deleted session in the next one.
        if follows(.deleteTenant), code == .notAuthorized || code == .packetIdentifierNotFound {
            return true
        }
        guard code == .notAuthorized else { return false }
        guard client.user.hasPrefix(Visitor.userPrefix) else {
            return client.clientID == workload.bannedClientID && follows(.ban)
        }
        return refusal.kind == .subscribe && follows(.changeRule)
            || client.user == TenantOperator.firstUser && (follows(.ban) || follows(.deleteUser))
    }

    private func platformExplains(_ refusal: Refusal) -> Bool {
        guard refusal.code != .quotaExceeded else {
            return scenario.has(.shortTenantQueues)
                && refusal.client.tenant == PlatformWorkload.flooder
        }
        return (refusal.code == .notAuthorized || refusal.code == .packetIdentifierNotFound)
            && isReplaced(refusal.client.tenant, since: world.now)
    }

    private func isReplaced(_ customer: TenantName, since time: Int) -> Bool {
        world.isAffected(by: .replaceCustomer, since: time)
            && scenario.faults.contains {
                $0.kind == .replaceCustomer && PlatformWorkload.customer(of: $0) == customer
            }
    }

    // MARK: Drops

    /// Judges the drops since the last call.
    func checkDrops() {
        var totals = EventTotals()
        for one in world.totals { totals.merge(one) }
        let (before, since) = (
            exchange(&judged, with: totals), exchange(&judgedAt, with: world.now)
        )
        for workload in scenario.workloads {
            for tenant in workload.tenants(in: scenario)
            where totals.tenants[tenant]?.drops != before.tenants[tenant]?.drops {
                for reason in DropReason.allCases {
                    let count = totals.value(reason, of: tenant) - before.value(reason, of: tenant)
                    guard count > 0, !hasReason(reason, of: tenant, workload, since: since) else {
                        continue
                    }
                    let event = world.rig.events.last {
                        $0.drop?.reason == reason && $0.tenant == tenant.text
                    }
                    world.fail(
                        "\(workload): nothing explains \(count) drops as \(reason) "
                            + (event?.logLine ?? ""))
                }
            }
        }
    }

    private func hasReason(
        _ reason: DropReason, of tenant: TenantName, _ workload: WorkloadKind, since time: Int
    ) -> Bool {
        func follows(_ kind: Fault.Kind) -> Bool { world.isAffected(by: kind, since: time) }
        if tenant == workload.tenant, traitsExplain(reason, in: workload, since: time) {
            return true
        }
        if platformExplains(reason, of: tenant, workload, since: time) { return true }
        let isDisturbed = world.isDisturbed(since: time)
        let limitsQueues = limitsQueues(of: workload, since: time)
        switch reason {
        case .sessionClosed, .channelError:
            return workload.endsSessions
                || isDisturbed && world.rig.tenantsWithCleanSubscribers.contains(tenant)
        case .overflow: return limitsQueues
        case .resourceExhausted, .queueBudget: return workload == .fleet && follows(.quota)
        case .noSubPermission:
            if workload == .sessions { return follows(.denyCleanMembers) }
            return workload == .fleet
                && (follows(.denyTopic)
                    || limitsQueues && world.history.end(of: .changeLogins) != nil)
        case .expired: return mayExpire(in: workload, since: time)
        case .offlineQoS0: return workload == .sessions || workload == .presence && isDisturbed
        case .slowConsumer: return workload == .sessions
        case .groupUnavailable:
            return workload.endsSessions
        case .willSuppressed:
            // In these workloads, another client ID can write a will's topic at the same moment.
            return workload == .retained || workload == .presence
                || isDisturbed && world.rig.tenantsWithWills.contains(tenant)
        case .storeError: return isDisturbed
        case .diskFull: return follows(.fullDisk)
        case .memoryPressure: return workload == .fleet && scenario.has(.memoryMiB)
        case .noPubPermission: return workload == .fleet && follows(.denyTopic)
        case .mailboxFull:
            // Large messages with QoS 0 have no queue in which to wait for a slow node.
            return scenario.has(.largeEvery) && (isDisturbed || follows(.slowLinks))
        case .noLocal, .oversize, .publishRate, .fanoutLimit,
            .invalidTopic, .retainRefused, .loopLate, .receiverRefused, .purged:
            return false
        }
    }

    /// The workload and its visitors check that these drops are not of messages that they are owed.
    private func traitsExplain(_ reason: DropReason, in workload: WorkloadKind, since time: Int)
        -> Bool
    {
        func follows(_ kinds: Fault.Kind...) -> Bool {
            kinds.contains { world.isAffected(by: $0, in: workload, since: time) }
        }
        // The messages that such an action has denied may wait in a queue for any time.
        func hasBegun(_ kind: Fault.Kind) -> Bool {
            world.history.end(of: kind, in: workload) != nil
        }
        let traits = scenario.traits(of: workload)
        let readers = world.visitors[workload]?.readers ?? []
        func visitorsHave(_ trait: Trait) -> Bool { !readers.isEmpty && traits.contains(trait) }
        let hasClean = readers.contains { !$0.actor.isStored }
        switch reason {
        case .sessionClosed, .channelError: return hasClean || follows(.deleteUser, .deleteTenant)
        case .groupUnavailable:
            return traits.contains(.cleanMembers) || traits.contains(.orderedMembers)
                || hasBegun(.changeMount) || follows(.deleteUser, .deleteTenant)
        case .noSubPermission:
            return visitorsHave(.rules) || visitorsHave(.mountedSubscribers)
                || hasBegun(.changeMount) || hasBegun(.changeRule)
                || hasClean && follows(.ban) || follows(.deleteUser, .deleteTenant)
        case .noPubPermission: return follows(.ban, .deleteTenant)
        case .willSuppressed: return follows(.deleteTenant)
        case .offlineQoS0:
            return traits.contains(.cleanMembers) || readers.contains(where: \.actor.isStored)
        case .oversize: return visitorsHave(.smallPackets)
        case .expired: return visitorsHave(.expiring)
        case .resourceExhausted: return hasClean && traits.contains(.fanOutQuota)
        case .purged: return follows(.purgeQueue)
        case .overflow, .queueBudget, .slowConsumer, .storeError, .diskFull, .memoryPressure,
            .noLocal, .mailboxFull, .publishRate, .fanoutLimit, .invalidTopic, .retainRefused,
            .loopLate, .receiverRefused:
            return false
        }
    }

    /// `PlatformLedger` checks that these drops are not of messages that the sink is owed.
    private func platformExplains(
        _ reason: DropReason, of tenant: TenantName, _ workload: WorkloadKind, since time: Int
    ) -> Bool {
        guard workload == .platform || scenario.has(.takesAllTopics) else { return false }
        if [.purged, .sessionClosed].contains(reason),
            world.isAffected(by: .replaceSink, since: time)
        {
            return true
        }
        guard workload == .platform else {
            return reason == .purged
                && world.isAffected(by: .deleteTenant, in: workload, since: time)
        }
        // The backend gets the other workloads' messages with their QoS and their expiry.
        if tenant == workload.tenant, scenario.has(.republishes), scenario.has(.takesAllTopics) {
            if reason == .offlineQoS0 { return world.isDisturbed(since: time) }
            return reason == .expired
                && scenario.workloads.contains {
                    mayExpire(in: $0, since: time) || scenario.traits(of: $0).contains(.expiring)
                }
        }
        if reason == .overflow {
            return scenario.has(.shortTenantQueues) && tenant == PlatformWorkload.flooder
        }
        let ofDeletion: [DropReason] = [
            .purged, .sessionClosed, .channelError, .noSubPermission, .noPubPermission,
            .willSuppressed,
        ]
        return ofDeletion.contains(reason) && isReplaced(tenant, since: time)
    }

    private func mayExpire(in workload: WorkloadKind, since time: Int) -> Bool {
        // Readers and sinks count the gap of a restored stream as one message.
        let isRestored = world.rig.restoreCount > 0
        switch workload {
        case .expiry: return true
        case .fleet:
            let seconds = scenario[.commandExpirySeconds]
            return seconds > 0 && world.now >= 1_000 * seconds
        case .streams: return isRestored || scenario.has(.keepSeconds)
        case .sinks:
            return isRestored && scenario.has(.sinkReadsStream)
                || scenario.has(.outageMaxAgeSeconds)
                    && world.isAffected(by: .destinationOutage, since: time)
        default: return false
        }
    }
}
