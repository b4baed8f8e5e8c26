import Base
import Broker
import NodeAPI
import NodeSetup
import Policy

/// Checks the host for settings that will harm a node, and says what to change. Findings are
/// reported at startup and never prevent it.
package enum Preflight {
    /// A lower descriptor limit suggests that the default of a shell or container was left
    /// unchanged.
    package static let descriptorsUsual = 65_536
    package static let memoryMin: UInt64 = 256 << 20
    package static let socketMemoryMin: UInt64 = 64 << 20
    package static let diskFreeMin: UInt64 = 1 << 30
    /// The start of 2026. A host clock that shows an earlier time is wrong.
    package static let wallTimeMin = WallTime(milliseconds: 1_767_225_600_000)

    /// One sentence for each thing that should be changed.
    package static func findings(
        _ resources: HostResources, _ configuration: Configuration
    ) -> [String] {
        [
            descriptors(resources, configuration), listenQueue(resources, configuration),
            memory(resources), disk(resources, configuration), clock(resources),
            messageSize(configuration, memory: resources.memory.map { Int(clamping: $0) }),
        ].flatMap { $0 }
    }

    /// Warns if the configuration allows a tenant larger messages than fit in the node. `memory`
    /// is that of the host, which applies without `limits.memory`.
    package static func messageSize(_ configuration: Configuration, memory: Int?) -> [String] {
        let (large, configured) = (LargeMemory(), configuration.limits.memory)
        large.setLimit(configured == 0 ? memory ?? 0 : configured)
        let defaults = configuration.tenancy.defaults.applied(to: .standard)
        let allowed = configuration.tenancy.tenants.values.reduce(defaults.packetBytesMax) {
            max($0, $1.applied(to: defaults).packetBytesMax)
        }
        guard allowed > large.recordBytesMax else { return [] }
        return [
            "MaxUserPayloadBytes allows \(allowed) bytes, but this node refuses a message above "
                + "\(large.recordBytesMax) bytes, which is an eighth of its memory; raise "
                + "limits.memory, or lower that setting"
        ]
    }

    private static func descriptors(
        _ resources: HostResources, _ configuration: Configuration
    ) -> [String] {
        let connections = configuration.limits.connections
        let room = DescriptorBudget.forClients(of: resources.descriptorLimit)
        let isEnough =
            connections > 0
            ? room >= connections : resources.descriptorLimit >= UInt64(descriptorsUsual)
        if isEnough { return [] }
        let wanted =
            connections > 0 ? connections + DescriptorBudget.reserve : descriptorsUsual
        return [
            "at most \(resources.descriptorLimit) files may be open, so only \(room) clients can "
                + "connect; raise it to \(wanted) or more: LimitNOFILE= in the systemd unit, "
                + "--ulimit nofile= for the container, or ulimit -Hn in the shell"
        ]
    }

    private static func listenQueue(
        _ resources: HostResources, _ configuration: Configuration
    ) -> [String] {
        let wanted = configuration.listeners.map(\.backlog).max() ?? 0
        guard let most = resources.listenQueueMax, most < wanted else { return [] }
        return [
            "the kernel limits the listen backlog to \(most), but \(wanted) is configured: "
                + "sysctl -w net.core.somaxconn=\(wanted)"
        ]
    }

    private static func memory(_ resources: HostResources) -> [String] {
        var findings: [String] = []
        if let memory = resources.memory, memory < memoryMin {
            findings.append(
                "only \(memory >> 20) MiB of memory are available; give the host or control group "
                    + "\(memoryMin >> 20) MiB or more")
        }
        if let memory = resources.socketMemory, memory < socketMemoryMin {
            findings.append(
                "the kernel limits total TCP socket memory to \(memory >> 20) MiB: "
                    + "raise the last number of sysctl net.ipv4.tcp_mem (in pages)")
        }
        return findings
    }

    private static func disk(_ resources: HostResources, _ configuration: Configuration) -> [String]
    {
        guard configuration.cluster.role.storesData else { return [] }
        guard let free = resources.diskFree, free < diskFreeMin else { return [] }
        return [
            "\(free >> 20) MiB are free at \(configuration.dataDirectory): free some, or choose "
                + "another dataDirectory"
        ]
    }

    private static func clock(_ resources: HostResources) -> [String] {
        var findings: [String] = []
        if resources.wallTime < wallTimeMin {
            findings.append(
                "the clock is set before 2026, so certificate checks will fail; set it, and start "
                    + "chrony or systemd-timesyncd")
        }
        let slow = ["hpet", "acpi_pm", "jiffies", "refined-jiffies", "pit"]
        if let source = resources.clockSource, slow.contains(source) {
            findings.append(
                "the kernel's clock source '\(source)' is slow: prefer tsc or the "
                    + "hypervisor's clock (/sys/devices/system/clocksource/clocksource0)")
        }
        return findings
    }
}
