import Backups
import Base
import Broker
import Dist
import EventLoops
import Inbox
import KV
import MQTT
import NodeAPI
import Policy

/// Makes the data directory of a single node.
extension RestoreSource {
    /// The node and its cluster get new random IDs, so nodes of the old cluster are refused.
    /// The directory gets the newest format, because an older release would ignore its pauses.
    package func restore(
        to target: RestoreTarget, rangeCounts: RangeCounts, process: Int32,
        now: @escaping @Sendable () -> Instant
    ) throws(StoreError) {
        let node = NodeOptions.newID(SecureRandom.uint64())
        let ranges = NodeOptions.initialRanges(perStore: rangeCounts, node: node, workers: 1)
        try target.build(
            cluster: NodeOptions.newClusterID, node: node, version: VersionRange.supported.newest,
            clock: ClockRecord(restoring: position.time, at: Clocks.wall), process: process,
            now: now
        ) { loader throws(StoreError) in
            try load(ranges, with: loader, seed: SecureRandom.uint64())
        }
    }

    /// Writes the rows of a new node with these ranges, and returns the states of the ranges.
    package func load(_ ranges: [RangeDescriptor], with loader: StateLoader, seed: UInt64)
        throws(StoreError) -> [AppliedState]
    {
        let origins = try loadConfiguration(loader, seed: seed)
        let inbox = ranges.filter { $0.id.store == .inbox }.map(\.bounds)
        try loadSessions(inbox, sinks: origins, loader)
        try forEachRetainedRow { pair throws(StoreError) in
            try loader.put(.retain, key: pair.key, value: pair.value)
        }
        return ranges.map { AppliedState(restoring: $0, time: position.time, term: position.term) }
    }

    /// Returns the origins of the sinks, sources, streams and groups; see `SinkQueueID`.
    private func loadConfiguration(_ loader: StateLoader, seed: UInt64) throws(StoreError) -> Set<
        ArraySlice<UInt8>
    > {
        var random = SeededRandom(seed: seed)
        var origins: Set<ArraySlice<UInt8>> = []
        try forEachConfigurationRow { pair throws(StoreError) in
            var value = pair.value
            if var record = ConfigurationRows.record(
                StoredConnector.self, key: pair.key, value: value)
            {
                origins.insert(SinkQueueID.origin(name: record.name, number: record.number)[...])
                record.idOffset &+= 1 + random.next() >> 32
                value = ConfigurationRows.value(value, with: record)
            }
            if let stream = ConfigurationRows.record(StoredStream.self, key: pair.key, value: value)
            {
                origins.insert(stream.layout.origin[...])
            }
            if let group = ConfigurationRows.record(StoredGroup.self, key: pair.key, value: value) {
                origins.insert(SinkQueueID.origin(ofGroup: group.name)[...])
            }
            try loader.put(.system, key: pair.key, value: value)
        }
        // The new cluster begins at the newest version, without finalizing an upgrade.
        if position.version.isOfRelease6 {
            let row = ConfigurationRows.upgradeFromRelease6
            try loader.put(.system, key: row.key, value: row.value)
        }
        return origins
    }

    /// Loads the inbox, and one route for each subscription of a persistent session.
    private func loadSessions(
        _ ranges: [KeyBounds], sinks origins: Set<ArraySlice<UInt8>>, _ loader: StateLoader
    ) throws(StoreError) {
        var inbox = InboxRestore(ranges: ranges)
        // A sink that was created or deleted during the backup may have a queue and no record.
        // Nobody would read that queue, and once full it would refuse publishers.
        func isOrphan(_ row: InboxRowReader.Row, _ record: InboxRowReader.Record?) -> Bool {
            if case .body = row { return false }
            guard let id = record?.name.clientID, QueueRole(id).hasOrigin else { return false }
            return !origins.contains(id[..<(id.lastIndex(of: UInt8(ascii: "/")) ?? 0)])
        }
        try forEachInboxRow { row, record, _ throws(StoreError) in
            if isOrphan(row, record) { return }
            inbox.survey(row, of: record)
            guard case .subscription(let subscription) = row, let record else { return }
            let shared = SharedName(subscription.filter)
            if let shared, QueueRole(record.name.clientID).joinsGroups {
                inbox.addMember(record, to: shared.inbox(record.name.tenant))
            }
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
            if isOrphan(row, record) { return }
            for (key, value) in inbox.rewrite(row, of: record, pair) {
                try loader.put(.inbox, key: key, value: value)
            }
        }
        for (key, value) in inbox.remainingRows(at: position.time) {
            try loader.put(.inbox, key: key, value: value)
        }
    }
}
