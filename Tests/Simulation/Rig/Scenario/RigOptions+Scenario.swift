import Base
import Broker
import KV
import Policy

extension RigOptions {
    init(_ scenario: SimulatedScenario) {
        self.init()
        nodes = scenario.nodeCount
        workers = scenario[.loops]
        rangesPerStore = scenario[.ranges]
        votersMax = scenario[.voters]
        if scenario.has(.routeCopies) { copiesMax = scenario[.routeCopies] }
        if scenario.has(.frontNodes) {
            roles = (0..<nodes).map {
                $0 >= scenario[.nodes] ? .front : $0 < scenario[.storeNodes] ? .store : .full
            }
        }
        var release = VersionRange.supported
        release.newest = ClusterVersion(rawValue: UInt8(clamping: scenario[.version]))
        versions = Array(repeating: release, count: nodes)
        hasDisk = !scenario.has(.inMemory)
        mimicsShell = hasDisk
        runsServices = true
        if scenario.has(.noFsync) { consensus.relaxedStores = [.inbox] }
        if scenario.has(.balancer) {
            balancer = scenario[.balancer] == 1 ? BalancerOptions() : .eager()
        }
        if scenario.has(.verification) { verifyInterval = .seconds(2) }
        keepsEvents = scenario.has(.events)
        lateMailPercent = scenario[.lateMailPercent]
        lateResponsePercent = scenario[.lateLoginPercent]
        hostFaultPercent = scenario[.hostFaultPercent]
        lostWakeUpPercent = scenario[.lostWakeUpPercent]
        pacesWrites = scenario.has(.pacedWrites)
        splitsMax = 1
        mailDelayMilliseconds = scenario[.mailDelayMilliseconds]
        setLimits(of: scenario)
        tenants = TenantStore(Self.tenants(of: scenario))
    }

    private mutating func setLimits(of scenario: SimulatedScenario) {
        var node = NodeLimits()
        node.memory = scenario[.memoryMiB] << 20
        limits = NodeLimitStore(node)
        let budgets: [WorkloadKind: Int] = [
            .comparison: ComparisonWorkload.queueBudget, .meters: MeterWorkload.queueBudget,
        ]
        let budget = scenario.workloads.compactMap { budgets[$0] }.first
        if hasDisk { measureDisks(queueBudget: budget) }
        if scenario.has(.checkpointBytes) { layerBytesMax = scenario[.checkpointBytes] }
        if scenario.has(.logMemoryBytes) { consensus.logMemoryMax = scenario[.logMemoryBytes] }
        // No scenario writes as much as the usual allowance.
        if scenario.has(.checkpointBytes) { consensus.fullDiskAllowanceBytes = 0 }
        largeEvery = scenario[.largeEvery]
        matchVisits = scenario[.matchVisits]
        if scenario.has(.fanOutSlice) {
            fanOut.slice = scenario[.fanOutSlice]
            fanOut.receiversAtOnce = fanOut.slice
            fanOut.turnDeliveries = fanOut.slice
        }
        if scenario.has(.storedSlice) {
            fanOut.storedSlice = scenario[.storedSlice]
            fanOut.storedWindow = 16 * fanOut.storedSlice
        }
        if scenario.has(.directDeadline) {
            direct = .eager(deadline: .milliseconds(scenario[.directDeadline]))
        } else {
            direct.isEnabled = scenario.has(.directDelivery)
        }
        if scenario.has(.tinyDeduplication) { fanOut.deduplication = .tiny }
    }

    private static func tenants(of scenario: SimulatedScenario) -> TenantTable {
        var queues = ["ClientIdBoundToPrincipal": "\(!scenario.has(.changeLogins))"]
        if scenario.has(.queueLength) { queues["SessionInboxSize"] = "\(scenario[.queueLength])" }
        if scenario.has(.dropsOldest) { queues["SlowConsumerPolicy"] = "dropOldest" }
        var tenants = [
            WorkloadKind.flood.tenant: TenantOverrides(FloodWorkload.settings),
            WorkloadKind.fleet.tenant: TenantOverrides(queues),
            WorkloadKind.streams.tenant: TenantOverrides(queues),
            WorkloadKind.sessions.tenant: SessionWorkload.settings(of: scenario),
        ]
        for (workload, traits) in scenario.traits {
            tenants[workload.tenant, default: TenantOverrides()].merge(
                TenantOverrides(TenantPolicy(traits).settings))
        }
        var table = TenantTable()
        table.configure(
            defaults: TenantOverrides(["ExtendedTopics": "true"]),
            tenants: tenants, acceptsUnknown: true)
        return table
    }
}

extension TenantOverrides {
    mutating func merge(_ other: TenantOverrides) {
        for (row, value) in other.listing {
            do { try set(row, to: value) } catch { preconditionFailure("\(error)") }
        }
    }

    init(_ settings: [String: String]) {
        self.init()
        for (name, value) in settings {
            do { try set(name, to: value) } catch { preconditionFailure("\(error)") }
        }
    }
}
