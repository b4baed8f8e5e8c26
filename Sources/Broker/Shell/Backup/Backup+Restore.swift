import Base
import Dist
import Inbox
import KV

/// Makes the data directory of a single node from a backup.
extension Backup {
    /// The node and its cluster get new random IDs, so nodes of the old cluster are refused.
    package func restore(
        to target: RestoreTarget, rangeCounts: RangeCounts, process: Int32,
        now: @escaping @Sendable () -> Instant
    ) throws(StoreError) {
        let node = NodeOptions.newID(SecureRandom.uint64())
        let ranges = NodeOptions.initialRanges(perStore: rangeCounts, node: node, workers: 1)
        try target.build(
            cluster: NodeOptions.newClusterID, node: node, version: manifest.clusterVersion,
            process: process, now: now
        ) { loader throws(StoreError) in
            try forEachConfigurationRow { pair throws(StoreError) in
                try loader.put(.system, key: pair.key, value: pair.value)
            }
            try loadSessions(ranges.filter { $0.id.store == .inbox }.map(\.bounds), loader)
            try forEachRetainedRow { pair throws(StoreError) in
                try loader.put(.retain, key: pair.key, value: pair.value)
            }
            return ranges.map {
                AppliedState(restoring: $0, time: manifest.time, term: manifest.term)
            }
        }
    }

    /// Loads the inbox, and one route for each subscription of a persistent session.
    private func loadSessions(_ ranges: [KeyBounds], _ loader: StateLoader) throws(StoreError) {
        var inbox = InboxRestore(ranges: ranges)
        try forEachInboxRow { row, record, _ throws(StoreError) in
            inbox.survey(row, of: record)
            guard case .subscription(let subscription) = row, let record else { return }
            let shared = SharedName(subscription.filter)
            if let shared { inbox.addMember(record, to: shared.inbox(record.name.tenant)) }
            let route = Route(
                tenant: record.name.tenant, filter: shared?.filter ?? subscription.filter,
                group: shared?.group,
                receiver: .stored(
                    clientID: record.name.clientID, incarnation: record.incarnation,
                    options: subscription.options, subscriptionID: subscription.subscriptionID))
            let (key, value) = DistKeys.row(of: route)
            try loader.put(.dist, key: key, value: value)
        }
        try forEachInboxRow { row, record, pair throws(StoreError) in
            for (key, value) in inbox.rewrite(row, of: record, pair) {
                try loader.put(.inbox, key: key, value: value)
            }
        }
        for (key, value) in inbox.remainingRows(at: manifest.time) {
            try loader.put(.inbox, key: key, value: value)
        }
    }
}
