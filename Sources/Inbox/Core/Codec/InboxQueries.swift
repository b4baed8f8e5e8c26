import Base
import RangeAPI

/// A query to the leader of an inbox range. Encoding: version u8, kind u8, fields
/// (Sources/FORMATS.md).
package enum InboxQuery: Equatable, Sendable {
    /// Claims a client ID. The response is sent once the claimant owns the ID. Safe to retry with
    /// the same token.
    case claim(ClaimQuery)
    /// Returns the details of one session.
    case show(SessionName)
    /// Returns one page of a session's subscriptions, sorted by filter, omitting the first `skip`.
    case subscriptions(SessionName, skip: UInt32)
    /// Returns the current owner of the client ID, whether or not its session is persistent.
    case owner(SessionName)
    /// Returns how far a subscriber has consumed its queue.
    case progress(ProgressQuery)
    /// Returns the outcome of the QoS 2 publish with this packet ID.
    case outboxOutcome(SessionName, packetID: UInt16)
    /// Lists the persistent sessions of a tenant that meet the criteria, in key order.
    case search(ListQuery, SessionCriteria)
    /// Lists the shared groups of a tenant in key order.
    case groups(ListQuery)
    /// Returns a `BacklogPage`.
    case backlogs(BacklogQuery)
    /// Returns the messages of a session's or a group's queue, from a sequence number on.
    case peek(SessionName, from: UInt64, limit: UInt32)
    /// Returns the state of the publish with this idempotency key.
    case keyedPublish(SessionName, key: [UInt8])
    /// Returns whether a client of the tenant in this bucket has a will in its outbox, as an
    /// `OutboxOutcome`.
    case pendingWills(tenant: [UInt8], bucket: UInt16)
    /// Returns the range's `PendingSources`.
    case pendingSources
    /// Like `peek`, but returns whole messages.
    case records(SessionName, from: UInt64, limit: UInt32)
    /// Returns the command's result if it would change nothing, and an empty `SubscriptionResult`
    /// otherwise.
    case resubscribe(SubscribeCommand)
    /// The queries of streams. The last lists `StoredReplay`s.
    case streamState(SessionName)
    indirect case streamRead(StreamRead)
    indirect case streamTail(StreamTail)
    case replays(SessionName)
    case declaration(SessionName)
    indirect case delayed(DelayedQuery)
    /// Asks for `AttachCommand.login`.
    case login(SessionName)
    /// Like `records`, for some bytes of one message.
    case slice(SessionName, sequence: UInt64, offset: UInt32, count: UInt32)
    /// Returns a `GroupState`.
    case groupState(SessionName)
    /// Returns a `StreamReaderPage`.
    case streamReaders(ListQuery)
    /// Returns a partition's next offset, also after its deletion. From the same version on.
    case streamEnd(SessionName)
    /// Returns `Session.hasDroppedRetained`.
    case droppedRetained(SessionName)
    /// Returns a `ShortcutResponse`.
    case shortcut(ShortcutQuery)
    /// Returns a `WithdrawalPage`.
    indirect case withdrawals(WithdrawalQuery)
    /// These exist from `ClusterVersion.hasSinksForAllTenants`.
    indirect case tenantBacklogs(TenantBacklogQuery)
    indirect case fetch(TenantFetchQuery)

    enum Kind: UInt8 {
        case backlogs = 40
        case claim = 1, search, show, subscriptions, owner, progress, outboxOutcome
        case groups, peek, keyedPublish, pendingWills, pendingSources, records, resubscribe
        case streamState, streamRead, streamTail, replays, declaration, delayed, login, slice
        case groupState
        case streamReaders = 41, streamEnd, droppedRetained, shortcut, withdrawals
        case tenantBacklogs, fetch
    }

    private var kind: Kind {
        switch self {
        case .claim: .claim
        case .search: .search
        case .show: .show
        case .subscriptions: .subscriptions
        case .owner: .owner
        case .progress: .progress
        case .outboxOutcome: .outboxOutcome
        case .groups: .groups
        case .backlogs: .backlogs
        case .peek: .peek
        case .keyedPublish: .keyedPublish
        case .pendingWills: .pendingWills
        case .pendingSources: .pendingSources
        case .records: .records
        case .resubscribe: .resubscribe
        case .streamState: .streamState
        case .streamRead: .streamRead
        case .streamTail: .streamTail
        case .declaration: .declaration
        case .groupState: .groupState
        case .delayed: .delayed
        case .login: .login
        case .slice: .slice
        case .replays: .replays
        case .streamReaders: .streamReaders
        case .streamEnd: .streamEnd
        case .droppedRetained: .droppedRetained
        case .shortcut: .shortcut
        case .withdrawals: .withdrawals
        case .tenantBacklogs: .tenantBacklogs
        case .fetch: .fetch
        }
    }

    /// The encoded query.
    package var encoded: [UInt8] {
        var writer = ByteWriter(capacity: 128)
        writer.append(InboxLimits.formatVersion)
        writer.append(kind.rawValue)
        switch self {
        case .claim(let claim): claim.encode(into: &writer)
        case .search(let list, let criteria):
            list.encode(into: &writer)
            criteria.encode(into: &writer)
        case .groups(let list), .streamReaders(let list): list.encode(into: &writer)
        case .backlogs(let query): query.encode(into: &writer)
        case .peek(let session, let first, let limit), .records(let session, let first, let limit):
            session.encode(into: &writer)
            writer.append(bigEndian: first)
            writer.append(bigEndian: limit)
        case .keyedPublish(let publisher, let key):
            publisher.encode(into: &writer)
            writer.append(lengthPrefixed16: key)
        case .pendingWills(let tenant, let bucket):
            writer.append(lengthPrefixed16: tenant)
            writer.append(bigEndian: bucket)
        case .slice(let session, let sequence, let offset, let count):
            session.encode(into: &writer)
            writer.append(bigEndian: sequence)
            writer.append(bigEndian: offset)
            writer.append(bigEndian: count)
        case .pendingSources: break
        case .resubscribe(let command): command.encode(into: &writer)
        case .show(let session), .owner(let session), .streamState(let session),
            .replays(let session), .declaration(let session), .login(let session),
            .groupState(let session), .streamEnd(let session), .droppedRetained(let session):
            session.encode(into: &writer)
        case .subscriptions(let session, let skip):
            session.encode(into: &writer)
            writer.append(bigEndian: skip)
        case .progress(let query): query.encode(into: &writer)
        case .shortcut(let query): query.encode(into: &writer)
        case .withdrawals(let query): query.encode(into: &writer)
        case .tenantBacklogs(let query): query.encode(into: &writer)
        case .fetch(let query): query.encode(into: &writer)
        case .outboxOutcome(let session, let packetID):
            session.encode(into: &writer)
            writer.append(bigEndian: packetID)
        case .streamRead(let read): read.encode(into: &writer)
        case .streamTail(let tail): tail.encode(into: &writer)
        case .delayed(let query): query.encode(into: &writer)
        }
        return writer.array
    }

    /// Returns nil if the bytes are malformed or have an unknown format version.
    package static func decode(_ bytes: UnsafeRawBufferPointer) -> InboxQuery? {
        var fields = FieldReader(bytes)
        guard fields.u8() == InboxLimits.formatVersion, let kind = Kind(rawValue: fields.u8())
        else { return nil }
        let query: InboxQuery =
            switch kind {
            case .claim: .claim(ClaimQuery(&fields))
            case .search: .search(ListQuery(&fields), SessionCriteria(&fields))
            case .groups: .groups(ListQuery(&fields))
            case .backlogs: .backlogs(BacklogQuery(&fields))
            case .peek: .peek(SessionName(&fields), from: fields.u64(), limit: fields.u32())
            case .keyedPublish: .keyedPublish(SessionName(&fields), key: fields.bytes16())
            case .pendingWills: .pendingWills(tenant: fields.bytes16(), bucket: fields.u16())
            case .pendingSources: .pendingSources
            case .resubscribe: .resubscribe(SubscribeCommand(&fields))
            case .streamState: .streamState(SessionName(&fields))
            case .streamRead: .streamRead(StreamRead(&fields))
            case .streamTail: .streamTail(StreamTail(&fields))
            case .declaration: .declaration(SessionName(&fields))
            case .groupState: .groupState(SessionName(&fields))
            case .delayed: .delayed(DelayedQuery(&fields))
            case .login: .login(SessionName(&fields))
            case .slice:
                .slice(
                    SessionName(&fields), sequence: fields.u64(), offset: fields.u32(),
                    count: fields.u32())
            case .streamReaders: .streamReaders(ListQuery(&fields))
            case .streamEnd: .streamEnd(SessionName(&fields))
            case .droppedRetained: .droppedRetained(SessionName(&fields))
            case .shortcut: .shortcut(ShortcutQuery(&fields))
            case .withdrawals: .withdrawals(WithdrawalQuery(&fields))
            case .tenantBacklogs: .tenantBacklogs(TenantBacklogQuery(&fields))
            case .fetch: .fetch(TenantFetchQuery(&fields))
            case .replays: .replays(SessionName(&fields))
            case .records:
                .records(
                    SessionName(&fields),
                    from: fields.u64(),
                    limit: fields.u32())
            case .show: .show(SessionName(&fields))
            case .subscriptions: .subscriptions(SessionName(&fields), skip: fields.u32())
            case .owner: .owner(SessionName(&fields))
            case .progress: .progress(ProgressQuery(&fields))
            case .outboxOutcome: .outboxOutcome(SessionName(&fields), packetID: fields.u16())
            }
        return fields.isComplete ? query : nil
    }
}

/// A connection's request to own a client ID.
package struct ClaimQuery: Equatable, Sendable {
    package var session: SessionName
    package var principal: [UInt8]
    package var address: WorkerAddress
    package var connectionToken: UInt64
    /// If true, the claim is rejected when the client ID belongs to a different principal.
    package var bindsPrincipal: Bool
    /// If true, a client ID that has an owner is not taken over, and the response is `repeated`.
    package var sparesOwner: Bool

    package init(
        session: SessionName, principal: [UInt8], address: WorkerAddress, connectionToken: UInt64,
        bindsPrincipal: Bool, sparesOwner: Bool = false
    ) {
        self.sparesOwner = sparesOwner
        self.session = session
        self.principal = principal
        self.address = address
        self.connectionToken = connectionToken
        self.bindsPrincipal = bindsPrincipal
    }

    func encode(into writer: inout ByteWriter) {
        session.encode(into: &writer)
        writer.append(lengthPrefixed16: principal)
        writer.append(address: address)
        writer.append(bigEndian: connectionToken)
        writer.append(UInt8(bindsPrincipal ? 1 : 0) | (sparesOwner ? 2 : 0))
    }

    init(_ fields: inout FieldReader) {
        session = SessionName(&fields)
        principal = fields.bytes16()
        address = fields.address()
        connectionToken = fields.u64()
        let flags = fields.u8()
        if flags > 3 { fields.fail() }
        (bindsPrincipal, sparesOwner) = (flags & 1 != 0, flags & 2 != 0)
    }
}

/// A query for one page of a tenant's sessions.
package struct ListQuery: Equatable, Sendable, WireRecord {
    package var tenant: [UInt8]
    /// The cursor from the previous response, or empty for the first page.
    package var cursor: [UInt8]
    package var limit: UInt32

    package init(tenant: [UInt8], cursor: [UInt8], limit: UInt32) {
        self.tenant = tenant
        self.cursor = cursor
        self.limit = limit
    }

    package static var blank: Self { Self(tenant: [], cursor: [], limit: 0) }

    package mutating func code(_ wire: inout Wire) {
        wire.bytes16(&tenant)
        wire.bytes16(&cursor)
        wire.field(&limit)
    }
}

/// The response to a claim. Encoding: version u8, status u8, then the fields if the status is `ok`.
package struct ClaimResponse: Equatable, Sendable {
    package var status: InboxStatus
    package var ownerEpoch = OwnerEpoch.none
    /// The range has a record to attach to: a persistent session, or the will of an earlier
    /// connection.
    package var hasRecord = false
    package var hasStoredSession = false
    package var incarnation: UInt64 = 0
    package var expirySeconds: UInt32 = 0
    /// Entries up to this sequence number may have been sent before. The claimant passes it to
    /// `attach`.
    package var sentThrough: UInt64 = 0
    /// Set if the claimant's user has had the persistent session before: the mount point of that
    /// session, which is empty if it has none. Nil from `ClusterVersion.movesMountPoints` on.
    package var mountPoint: [UInt8]?

    package init(status: InboxStatus) { self.status = status }

    package static func decode(_ bytes: [UInt8]) -> ClaimResponse? {
        bytes.withUnsafeBytes { raw in
            var fields = FieldReader(raw)
            guard fields.u8() == InboxLimits.formatVersion,
                let status = InboxStatus(rawValue: fields.u8())
            else { return nil }
            var response = ClaimResponse(status: status)
            guard status == .ok else { return response }
            response.ownerEpoch = OwnerEpoch(fields.u64())
            let flags = fields.u8()
            response.hasRecord = flags & 1 != 0
            response.hasStoredSession = flags & 2 != 0
            response.incarnation = fields.u64()
            response.expirySeconds = fields.u32()
            response.sentThrough = fields.u64()
            if flags & 4 != 0 { response.mountPoint = flags & 8 != 0 ? fields.bytes16() : [] }
            return fields.isValid ? response : nil
        }
    }

    func encode(into writer: inout ByteWriter) {
        writer.append(status: status)
        guard status == .ok else { return }
        writer.append(bigEndian: ownerEpoch.rawValue)
        let mountFlags: UInt8 = mountPoint.map { $0.isEmpty ? 4 : 12 } ?? 0
        writer.append((hasRecord ? 1 : 0) | (hasStoredSession ? 2 : 0) | mountFlags)
        writer.append(bigEndian: incarnation)
        writer.append(bigEndian: expirySeconds)
        writer.append(bigEndian: sentThrough)
        if let mountPoint, !mountPoint.isEmpty { writer.append(lengthPrefixed16: mountPoint) }
    }
}

/// The response to an `owner` query, if the client ID has an owner and the replica is the leader.
package struct OwnerResponse: Equatable, Sendable, InboxResponse {
    package var ownerEpoch = OwnerEpoch.none
    package var address: WorkerAddress
    package var connectionToken: UInt64
    package var principal: [UInt8] = []

    package static var blank: Self { Self(address: .blank, connectionToken: 0) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&ownerEpoch)
        wire.field(&address)
        wire.field(&connectionToken)
        wire.bytes16(&principal)
    }
}

/// Describes a session in the responses to `search` and `show`.
package struct SessionSummary: Equatable, Sendable, InboxResponse {
    package var clientID: [UInt8] = []
    package var principal: [UInt8] = []
    package var incarnation: UInt64 = 0
    package var isStored = false
    /// Whether a connection is attached according to the replicated state.
    package var isAttached = false
    package var ownerEpoch = OwnerEpoch.none
    /// The worker that runs the session's connection, or nil if no connection is attached.
    package var owner: WorkerAddress?
    package var expirySeconds: UInt32 = 0
    /// When the session expires unless the client reconnects, in range time. Zero if the session is
    /// attached or never expires.
    package var expiresAt = WallTime.zero
    /// When the client disconnected. Zero if it is attached or the time is not known.
    package var offlineSince = WallTime.zero
    /// When the session's delayed will is due, or zero if no will is pending.
    package var willDueAt = WallTime.zero
    package var hasWill = false
    package var subscriptionCount: UInt32 = 0
    package var limits = QueueLimits(messagesMax: 0, bytesMax: 0, policy: .dropOldest)
    package var queuedMessages: UInt32 = 0
    package var queuedBytes: UInt64 = 0
    /// The number of entries with a pending PUBREL.
    package var pubrelsOwed: UInt32 = 0
    package var outboxEntries: UInt32 = 0
    package var inboundPacketIDs: UInt32 = 0
    package var openIntents: UInt32 = 0
    /// What ended sessions of this client have yet to return to their groups; see `HandOver`.
    package var handOver = HandOverBacklog()
    /// See `AttachResult.isLeavingGroups`.
    package var isLeavingGroups = false
    /// Empty if the session has none.
    package var mountPoint: [UInt8] = []
    /// Whether the routes have yet to follow the session to its mount point; see `MoveResult`.
    package var isMoving = false
    /// The part of `queuedMessages` and `queuedBytes` that lies outside the mount point.
    package var setAsideMessages: UInt32 = 0
    package var setAsideBytes: UInt64 = 0

    package init() {}

    package static var blank: Self { Self() }

    package mutating func code(_ wire: inout Wire) {
        wire.bytes16(&clientID)
        wire.bytes16(&principal)
        wire.field(&incarnation)
        let flags = wire.flags()
        wire.flag(&isStored, flags[1])
        wire.flag(&isAttached, flags[2])
        wire.flag(&hasWill, flags[4])
        wire.field(&ownerEpoch)
        wire.field(&owner, flags[8])
        wire.field(&expirySeconds)
        wire.field(&expiresAt)
        wire.field(&willDueAt)
        wire.field(&subscriptionCount)
        wire.field(&limits)
        wire.field(&queuedMessages)
        wire.field(&queuedBytes)
        wire.field(&pubrelsOwed)
        wire.field(&outboxEntries)
        wire.field(&inboundPacketIDs)
        wire.field(&openIntents)
        wire.field(&offlineSince)
        wire.flag(&isLeavingGroups, flags[16])
        if wire.has(flags[32], if: !handOver.isEmpty) { wire.field(&handOver) }
        if wire.has(flags[64], if: !mountPoint.isEmpty) { wire.bytes16(&mountPoint) }
        if wire.has(flags[128], if: isMoving || setAsideMessages > 0) {
            wire.field(&isMoving)
            wire.field(&setAsideMessages)
            wire.field(&setAsideBytes)
        }
    }
}

/// The response to a `subscriptions` query.
package struct SubscriptionsResponse: Equatable, Sendable, InboxResponse {
    package var subscriptions: [StoredSubscription]
    package var hasMore: Bool

    package static var blank: Self { Self(subscriptions: [], hasMore: false) }

    package mutating func code(_ wire: inout Wire) {
        wire.lenientFlag(&hasMore)
        wire.list(&subscriptions, .u16)
    }
}
