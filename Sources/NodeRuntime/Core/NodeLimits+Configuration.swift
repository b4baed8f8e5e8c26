import Base
import Broker
import NodeAPI
import NodeSetup

extension NodeLimits {
    /// `memory` is the available memory, used if the configuration sets no limit. `descriptorLimit`
    /// is the process's limit on open files and sockets.
    package init(
        _ configuration: Configuration, memory available: Int?, descriptorLimit: UInt64
    ) {
        self.init()
        let limits = configuration.limits
        connections = limits.connections
        descriptors = DescriptorBudget.forClients(of: descriptorLimit)
        connectRate = limits.connectRate
        memory = limits.memory == 0 ? available ?? 0 : limits.memory
        memoryHighPercent = limits.memoryHighPercent
        loopLag = limits.loopLag
        bytesBeforeConnect = limits.bytesBeforeConnect
        diskReserve = configuration.cluster.role.storesData ? limits.diskReserve : 0
        if !configuration.cluster.role.storesData { remoteDiskReserve = limits.diskReserve }
        queuedBytesMax = limits.queuedBytes
        streamBytesMax = limits.streamBytes
        disconnectRate = configuration.shutdown.disconnectRate
        redirectAbovePercent = configuration.cluster.redirectAbovePercent
    }
}
