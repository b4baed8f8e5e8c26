import Base

/// A command that is proposed to an inbox range. Encoding: version u8, kind u8, fields
/// (Sources/FORMATS.md).
///
/// `insert` is on the hot path: `InsertEncoder` writes it and the state machine reads it in place.
/// The `insert` case of this enum is for tests and tools.
package enum InboxCommand: Equatable, Sendable {
    case attach(AttachCommand)
    case detach(DetachCommand)
    case subscribe(SubscribeCommand)
    case unsubscribe(UnsubscribeCommand)
    case completeIntents(CompleteIntentsCommand)
    case insert(InsertCommand)
    case acknowledge(AcknowledgeCommand)
    case outboxPut(OutboxPutCommand)
    case outboxPublish(OutboxPublishCommand)
    case outboxDone(OutboxDoneCommand)
    case pubrelReceived(PubrelReceivedCommand)
    case terminate(TerminateCommand)
    case expireTenant(ExpireTenantCommand)
    case groupJoin(GroupJoinCommand)
    case groupLeave(GroupLeaveCommand)
    case groupTake(GroupTakeCommand)
    case limits(LimitsCommand)
    case pageIn(PageInCommand)
    case groupPresence(GroupPresenceCommand)
    case forgetSources(ForgetSourcesCommand)
    // Indirect, so that they do not enlarge the frequent commands.
    indirect case defineStream(DefineStreamCommand)
    indirect case purgeStream(PurgeStreamCommand)
    indirect case feed(FeedCommand)
    indirect case declareGroup(SessionName, GroupDeclaration)
    indirect case delay(DelayCommand)
    case cancelDelayed(SessionName, [DelayedID])
    /// These exist from `ClusterVersion.definitions`.
    case audit(AuditCommand)
    /// Tells the readers of a partition that its messages before a wall time are lost.
    case markStreamLoss(SessionName, until: WallTime)
    /// Replaces all unfinished replays of a session.
    case keepReplays(SessionName, OwnerEpoch, [UnfinishedReplay])
    case groupRemove(GroupRemoveCommand)
    case eraseStream(EraseStreamCommand)
    /// From `ClusterVersion.fingerprints`.
    indirect case handOver(HandOverCommand)
    indirect case purge(PurgeCommand)
    indirect case withdraw(WithdrawCommand)
    /// From `ClusterVersion.hasSinksForAllTenants`.
    indirect case finish(FinishCommand)

    /// The raw values are part of the wire format and are never reused.
    enum Kind: UInt8 {
        case attach = 1, detach, subscribe, unsubscribe, completeIntents, insert, acknowledge
        case outboxPut, outboxPublish, outboxDone, pubrelReceived, terminate, expireTenant
        case groupJoin, groupLeave, groupTake, limits, pageIn, groupPresence, forgetSources
        case defineStream, purgeStream, feed, declareGroup, delay, cancelDelayed
        case audit, markStreamLoss, keepReplays, groupRemove, eraseStream, handOver, purge
        case withdraw, finish
    }

    var kind: Kind {
        switch self {
        case .attach: .attach
        case .detach: .detach
        case .subscribe: .subscribe
        case .unsubscribe: .unsubscribe
        case .completeIntents: .completeIntents
        case .insert: .insert
        case .acknowledge: .acknowledge
        case .outboxPut: .outboxPut
        case .outboxPublish: .outboxPublish
        case .outboxDone: .outboxDone
        case .pubrelReceived: .pubrelReceived
        case .terminate: .terminate
        case .expireTenant: .expireTenant
        case .groupJoin: .groupJoin
        case .groupLeave: .groupLeave
        case .groupTake: .groupTake
        case .limits: .limits
        case .pageIn: .pageIn
        case .groupPresence: .groupPresence
        case .forgetSources: .forgetSources
        case .defineStream: .defineStream
        case .purgeStream: .purgeStream
        case .feed: .feed
        case .declareGroup: .declareGroup
        case .delay: .delay
        case .cancelDelayed: .cancelDelayed
        case .audit: .audit
        case .markStreamLoss: .markStreamLoss
        case .keepReplays: .keepReplays
        case .groupRemove: .groupRemove
        case .eraseStream: .eraseStream
        case .handOver: .handOver
        case .purge: .purge
        case .withdraw: .withdraw
        case .finish: .finish
        }
    }

    /// The command's bytes.
    package var encoded: [UInt8] {
        var writer = ByteWriter(capacity: 256)
        encode(into: &writer)
        return writer.array
    }

    /// Appends the command's bytes.
    package func encode(into writer: inout ByteWriter) {
        writer.append(InboxLimits.formatVersion)
        writer.append(kind.rawValue)
        switch self {
        case .attach(let command): command.encode(into: &writer)
        case .detach(let command): command.encode(into: &writer)
        case .subscribe(let command): command.encode(into: &writer)
        case .unsubscribe(let command): command.encode(into: &writer)
        case .completeIntents(let command): command.encode(into: &writer)
        case .insert(let command): command.encode(into: &writer)
        case .acknowledge(let command): command.encode(into: &writer)
        case .outboxPut(let command): command.encode(into: &writer)
        case .outboxPublish(let command): command.encode(into: &writer)
        case .outboxDone(let command): command.encode(into: &writer)
        case .pubrelReceived(let command): command.encode(into: &writer)
        case .terminate(let command): command.encode(into: &writer)
        case .expireTenant(let command): command.encode(into: &writer)
        case .groupJoin(let command): command.encode(into: &writer)
        case .groupLeave(let command): command.encode(into: &writer)
        case .groupTake(let command): command.encode(into: &writer)
        case .limits(let command): command.encode(into: &writer)
        case .pageIn(let command): command.encode(into: &writer)
        case .groupPresence(let command): command.encode(into: &writer)
        case .forgetSources(let command): command.encode(into: &writer)
        case .defineStream(let command): command.encode(into: &writer)
        case .purgeStream(let command): command.encode(into: &writer)
        case .feed(let command): command.encode(into: &writer)
        case .declareGroup(let group, let declaration):
            group.encode(into: &writer)
            declaration.encode(into: &writer)
        case .groupRemove(let command): command.encode(into: &writer)
        case .eraseStream(let command): command.encode(into: &writer)
        case .handOver(let command): command.encode(into: &writer)
        case .purge(let command): command.encode(into: &writer)
        case .withdraw(let command): command.encode(into: &writer)
        case .finish(let command): command.encode(into: &writer)
        case .delay(let command): command.encode(into: &writer)
        case .audit(let command): command.encode(into: &writer)
        case .markStreamLoss(let partition, let wall):
            partition.encode(into: &writer)
            writer.append(bigEndian: wall.milliseconds)
        case .keepReplays(let session, let epoch, let replays):
            session.encode(into: &writer)
            writer.append(bigEndian: epoch.rawValue)
            replays.encode(into: &writer)
        case .cancelDelayed(let shard, let ids):
            shard.encode(into: &writer)
            writer.append(list16: ids) { $1.encode(into: &$0) }
        }
    }

    /// Returns nil if the bytes are malformed or have an unknown format version.
    package static func decode(_ bytes: [UInt8]) -> InboxCommand? {
        bytes.withUnsafeBytes { raw in
            var fields = FieldReader(raw)
            guard fields.u8() == InboxLimits.formatVersion, let kind = Kind(rawValue: fields.u8()),
                let command = decode(kind, &fields), fields.isComplete
            else { return nil }
            return command
        }
    }

    static func decode(_ kind: Kind, _ fields: inout FieldReader) -> InboxCommand? {
        let command: InboxCommand =
            switch kind {
            case .attach: .attach(AttachCommand(&fields))
            case .detach: .detach(DetachCommand(&fields))
            case .subscribe: .subscribe(SubscribeCommand(&fields))
            case .unsubscribe: .unsubscribe(UnsubscribeCommand(&fields))
            case .completeIntents: .completeIntents(CompleteIntentsCommand(&fields))
            case .insert: .insert(InsertCommand(&fields))
            case .acknowledge: .acknowledge(AcknowledgeCommand(&fields))
            case .outboxPut: .outboxPut(OutboxPutCommand(&fields))
            case .outboxPublish: .outboxPublish(OutboxPublishCommand(&fields))
            case .outboxDone: .outboxDone(OutboxDoneCommand(&fields))
            case .pubrelReceived: .pubrelReceived(PubrelReceivedCommand(&fields))
            case .terminate: .terminate(TerminateCommand(&fields))
            case .expireTenant: .expireTenant(ExpireTenantCommand(&fields))
            case .groupJoin: .groupJoin(GroupJoinCommand(&fields))
            case .groupLeave: .groupLeave(GroupLeaveCommand(&fields))
            case .groupTake: .groupTake(GroupTakeCommand(&fields))
            case .limits: .limits(LimitsCommand(&fields))
            case .pageIn: .pageIn(PageInCommand(&fields))
            case .groupPresence: .groupPresence(GroupPresenceCommand(&fields))
            case .forgetSources: .forgetSources(ForgetSourcesCommand(&fields))
            case .defineStream: .defineStream(DefineStreamCommand(&fields))
            case .purgeStream: .purgeStream(PurgeStreamCommand(&fields))
            case .feed: .feed(FeedCommand(&fields))
            case .declareGroup: .declareGroup(SessionName(&fields), GroupDeclaration(&fields))
            case .groupRemove: .groupRemove(GroupRemoveCommand(&fields))
            case .eraseStream: .eraseStream(EraseStreamCommand(&fields))
            case .handOver: .handOver(HandOverCommand(&fields))
            case .purge: .purge(PurgeCommand(&fields))
            case .withdraw: .withdraw(WithdrawCommand(&fields))
            case .finish: .finish(FinishCommand(&fields))
            case .delay: .delay(DelayCommand(&fields))
            case .audit: .audit(AuditCommand(&fields))
            case .keepReplays:
                .keepReplays(
                    SessionName(&fields), OwnerEpoch(fields.u64()), [UnfinishedReplay](&fields))
            case .markStreamLoss:
                .markStreamLoss(SessionName(&fields), until: WallTime(milliseconds: fields.u64()))
            case .cancelDelayed:
                .cancelDelayed(
                    SessionName(&fields),
                    fields.list16(countMax: InboxLimits.itemsPerCommandMax) { DelayedID(&$0) })
            }
        return fields.isValid ? command : nil
    }
}

/// Identifies a session by tenant and client ID. A group's inbox uses `InboxKeys.groupID` as its
/// client ID.
package struct SessionName: Hashable, Sendable {
    package var tenant: [UInt8]
    package var clientID: [UInt8]

    package init(tenant: [UInt8], clientID: [UInt8]) {
        self.tenant = tenant
        self.clientID = clientID
    }

    func encode(into writer: inout ByteWriter) {
        writer.append(lengthPrefixed16: tenant)
        writer.append(lengthPrefixed16: clientID)
    }

    init(_ fields: inout FieldReader) {
        tenant = fields.bytes16()
        clientID = fields.bytes16()
    }
}
