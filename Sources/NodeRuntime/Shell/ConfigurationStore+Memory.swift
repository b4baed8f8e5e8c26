import Broker
import Policy

extension ConfigurationStore {
    /// Lets the quotas of stored records follow the node's memory limit and use.
    func connect(_ limits: NodeLimitStore, _ load: NodeLoad) {
        measureMemory(with: {
            let limits = limits.current
            var memory = StoredQuota.Memory()
            (memory.used, memory.limit) = (load.memory, limits.memory)
            memory.highPercent = limits.memoryHighPercent
            return memory
        })
    }
}
