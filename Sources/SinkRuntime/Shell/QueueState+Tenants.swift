import Base
import Inbox
import NodeAPI
import Policy
import Queues

/// The queues of a sink for all tenants. A partition's own queue is empty, and stands for those of
/// its tenants.
extension QueueState {
    /// The queues of each partition whose oldest message is read. Reading all would take too long.
    private static let agedQueuesMax = 16

    /// Adds the tenants' queues to `states`, which has the sink's partitions and then, optionally,
    /// its dead letters. With `only`, it adds just that tenant's.
    static func addTenants(
        of record: StoredConnector, only: TenantName? = nil, to states: [QueueState],
        _ channel: NodeChannel, needsAge: (Int) -> Bool
    ) -> [QueueState] {
        guard let routes = record.allTenants else { return states }
        func list(ofLetters: Bool) -> [TenantBacklog]? {
            let all = try? TenantQueues(of: record, channel).backlogs(ofLetters: ofLetters)
            guard let tenant = only?.bytes else { return all }
            return all?.filter { $0.tenant == tenant }
        }
        let byPartition = list(ofLetters: false).map {
            Dictionary(grouping: $0) { record.partition(of: $0.tenant) }
        }
        return states.enumerated().map { index, state in
            var state = state
            guard index < record.partitions else {
                // The range that has just been silent would delay this as long again.
                state.add(byPartition == nil ? nil : list(ofLetters: true), limit: 0)
                return state
            }
            let own = byPartition.map { $0[index] ?? [] }
            state.add(own, limit: routes.queueBytes)
            if let own, needsAge(index) { state.oldestAt = oldest(in: own, of: record, channel) }
            return state
        }
    }

    private static func oldest(
        in backlogs: [TenantBacklog], of record: StoredConnector, _ channel: NodeChannel
    ) -> WallTime? {
        let longest = backlogs.sorted { $0.messages > $1.messages }.prefix(agedQueuesMax)
        let peeks = longest.compactMap(\.tenantName).map { tenant -> UInt32? in
            let queue = ManagedQueue(record.queue(of: tenant), channel)
            return queue.send(.peek(queue.session, from: 0, limit: 1))
        }
        return channel.wait(for: peeks).compactMap(publishTime).min()
    }
}
