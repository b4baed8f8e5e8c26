import Base
import NodeAPI
import Policy

/// Turns the status of a group or a reader into a consumer.
extension Consumer {
    /// `status` is nil if the group's range did not respond.
    init(group id: ID, _ status: GroupStatus?, at instant: Instant, now: WallTime) {
        self.init(id)
        guard let status else {
            blocker = .unavailable
            return
        }
        backlog = status.messages
        backlogBytes = Int(clamping: status.bytes)
        deadLetters = status.deadLetters
        hasLetterQueue = status.hasLetterQueue
        setOldest(status.oldest, now: now)
        progress = Progress(status.consumed, at: instant, directRate: status.directRate)
        if status.onlineMembers == 0 { stop(.noMembers) }
        // A message that crashes every member is also the reason why none is online.
        if let message = status.blocker { blocker = ConsumerBlocker(message) }
    }

    init(
        _ reader: StreamReaderStatus, of stream: StreamStatus?, in tenant: TenantName,
        at instant: Instant, now: WallTime
    ) {
        var id = ID(.reader, reader.name, in: tenant)
        id.stream = reader.stream
        id.filter = reader.filter
        self.init(id)
        backlog = reader.backlog.map { Int(clamping: $0) }
        lag = reader.lag.map { Int(clamping: $0) }
        setOldest(reader.oldestAt, now: now)
        progress = Progress(reader.progress, at: instant)
        if let stream, reader.lag != nil {
            retentionPercent =
                backlog == 0
                ? 0 : stream.retentionPercent(from: reader.offsets, ageSeconds: oldestAgeSeconds)
        }
        if !reader.isConnected { stop(.offline) }
        if reader.hasGap { blocker = .gap }
        if reader.lag == nil { blocker = .unavailable }
        if reader.isStreamDeleted { blocker = .streamDeleted }
    }
}

extension ConsumerBlocker {
    fileprivate init(_ message: GroupStatus.Blocker) {
        let code: Code =
            switch message.kind {
            case .returning: .returning
            case .unacknowledged: .unacknowledged
            case .deadLettersFull: .deadLettersFull
            }
        self.init(code, message.sentence)
        sequence = message.sequence
        member = message.member
    }
}

extension StreamStatus {
    /// How near the oldest unread message is to being trimmed, by its age or by the unread part of
    /// the fullest partition. `offsets` has the reader's next offset in each partition.
    package func retentionPercent(from offsets: [UInt64], ageSeconds: Int?) -> Int {
        var used = Double(ageSeconds ?? 0) * 1_000 / Double(max(record.ageMilliseconds, 1))
        let capacity = Double(max(record.bytes / record.partitions, 1))
        for partition in partitions
        where offsets.indices.contains(partition.number) && partition.end > partition.first {
            let unread = partition.end - min(offsets[partition.number], partition.end)
            let share = Double(unread) / Double(partition.end - partition.first)
            used = max(used, share > 1 ? 1 : share * Double(partition.bytes) / capacity)
        }
        return Int(min(used, 1) * 100)
    }
}
