import Inbox
import MQTT
import Policy

/// Counts the rows of a backup. It needs the configuration first, which names the queues of streams
/// and declared groups.
///
/// Used by one thread. The cluster's limits on partitions and groups bound its size.
struct BackupCensus {
    private(set) var contents = Backup.Contents()
    /// For each partition, the index of its stream in `contents`.
    private var streamIndices: [SessionName: Int] = [:]
    /// For each declared group's queue, the index of the group in `contents`.
    private var groupIndices: [SessionName: Int] = [:]

    mutating func addConfigurationRow(_ pair: InboxRestore.Pair) {
        guard ConfigurationRows.isRecord(pair.key) else { return }
        contents.configurationRecords += 1
        let stream = ConfigurationRows.record(StoredStream.self, key: pair.key, value: pair.value)
        if let stream, !stream.isDeleted { add(stream) }
        let group = ConfigurationRows.record(StoredGroup.self, key: pair.key, value: pair.value)
        if let group, !group.isDeleted { add(group) }
    }

    mutating func add(_ row: InboxRowReader.Row, of record: InboxRowReader.Record?) {
        guard let record else { return }
        switch row {
        case .meta: if Self.isClientSession(record) { contents.sessions += 1 }
        case .subscription: if Self.isClientSession(record) { contents.subscriptions += 1 }
        case .message:
            contents.queuedMessages += 1
            guard let index = groupIndices[record.name] else { return }
            contents.declaredGroups[index].messages += 1
        case .streamMessage:
            guard let index = streamIndices[record.name] else { return }
            contents.streams[index].messages += 1
        case .delayedMessage: contents.delayedMessages += 1
        case .obsolete, .body, .member, .taken, .mark, .intent, .other: break
        }
    }

    mutating func addRetainedMessage() { contents.retainedMessages += 1 }

    /// Sinks, streams and declared groups store their filters as subscriptions too.
    private static func isClientSession(_ record: InboxRowReader.Record) -> Bool {
        record.isPersistentSession && !QueueRole(record.name.clientID).isHiddenFromSessions
    }

    private mutating func add(_ stream: StoredStream) {
        let layout = StreamLayout(
            name: stream.name, number: stream.number, keyLevel: stream.keyLevel,
            partitions: stream.partitions)
        for number in 0..<stream.partitions {
            let partition = layout.partition(number, of: stream.tenant.bytes)
            streamIndices[partition] = contents.streams.count
        }
        contents.streams.append(Backup.Counted(definition: stream))
    }

    private mutating func add(_ group: StoredGroup) {
        let id = InboxKeys.groupID(
            share: "$share", group: Array(group.name.utf8), filter: Array(group.filter.utf8))
        let queue = SessionName(tenant: group.tenant.bytes, clientID: id)
        groupIndices[queue] = contents.declaredGroups.count
        contents.declaredGroups.append(Backup.Counted(definition: group))
    }
}
