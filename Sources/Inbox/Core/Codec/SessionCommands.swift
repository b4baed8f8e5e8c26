import Base
import RangeAPI

/// Attaches a connection to its session. Proposed after a granted claim if the claim's response
/// reports an existing record, or if the connection requests a persistent session or has a will.
package struct AttachCommand: Equatable, Sendable, WireRecord {
    package var session: SessionName
    package var principal: [UInt8]
    package var ownerEpoch: OwnerEpoch
    package var address: WorkerAddress
    package var connectionToken: UInt64
    package var cleanStart: Bool
    /// The session expiry interval. 0 ends the session with the connection, and `UInt32.max` never
    /// ends it.
    package var expirySeconds: UInt32
    package var limits: QueueLimits
    /// The maximum number of the tenant's persistent sessions in this range, or 0 for no limit.
    package var tenantSessionsMax: UInt32
    /// The tenant has reached its limit of persistent sessions, so only an existing one can be
    /// resumed.
    package var isNewRefused = false
    /// The connection gets a record even without a will or a persistent session, so that its end is
    /// reported if its node dies. Set from `ClusterVersion.isolation`.
    package var isTracked = false
    /// Taken from the claim's response. Entries up to this sequence number may have been sent
    /// before and get DUP.
    package var sentThrough: UInt64
    package var will: StoredWill?
    /// A `StoredLogin`, with which the leader applies access rules to the queue. Empty if it is
    /// not known, as before `ClusterVersion.definitions`.
    package var login: [UInt8] = []
    /// The most QoS 1 and 2 messages that the connection has in flight. Set from
    /// `ClusterVersion.boundsSentByWindow`.
    package var sendWindow = UInt16.max

    package init(
        session: SessionName, principal: [UInt8], ownerEpoch: OwnerEpoch, address: WorkerAddress,
        connectionToken: UInt64, cleanStart: Bool, expirySeconds: UInt32, limits: QueueLimits,
        tenantSessionsMax: UInt32 = 0, sentThrough: UInt64 = 0, will: StoredWill? = nil
    ) {
        self.session = session
        self.principal = principal
        self.ownerEpoch = ownerEpoch
        self.address = address
        self.connectionToken = connectionToken
        self.cleanStart = cleanStart
        self.expirySeconds = expirySeconds
        self.limits = limits
        self.tenantSessionsMax = tenantSessionsMax
        self.sentThrough = sentThrough
        self.will = will
    }

    package static var blank: Self {
        Self(
            session: .blank, principal: [], ownerEpoch: .none, address: .blank, connectionToken: 0,
            cleanStart: false, expirySeconds: 0, limits: .blank)
    }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&session)
        wire.bytes16(&principal)
        wire.field(&ownerEpoch)
        wire.field(&address)
        wire.field(&connectionToken)
        let flags = wire.flags()
        wire.flag(&cleanStart, flags[1])
        wire.flag(&isNewRefused, flags[4])
        wire.flag(&isTracked, flags[8])
        wire.field(&expirySeconds)
        wire.field(&limits)
        wire.field(&tenantSessionsMax)
        wire.field(&sentThrough)
        wire.field(&will, flags[2])
        if wire.has(flags[16], if: !login.isEmpty) { wire.bytes32(&login) }
        if wire.has(flags[32], if: sendWindow < .max) { wire.field(&sendWindow) }
    }
}

/// Updates the queue limits of an attached session after the tenant's settings have changed.
/// Messages that are already queued beyond the new limits are kept.
package struct LimitsCommand: Equatable, Sendable, WireRecord {
    package var session: SessionName
    package var ownerEpoch: OwnerEpoch
    package var limits: QueueLimits
    /// Replaces `AttachCommand.login`, unless it is empty.
    package var login: [UInt8] = []
    /// Raises `AttachCommand.sendWindow`, unless it is 0.
    package var sendWindow: UInt16 = 0

    package init(session: SessionName, ownerEpoch: OwnerEpoch, limits: QueueLimits) {
        self.session = session
        self.ownerEpoch = ownerEpoch
        self.limits = limits
    }

    package static var blank: Self { Self(session: .blank, ownerEpoch: .none, limits: .blank) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&session)
        wire.field(&ownerEpoch)
        wire.field(&limits)
        guard wire.continues(if: !login.isEmpty || sendWindow > 0) else { return }
        wire.bytes32(&login)
        if wire.continues(if: sendWindow > 0) { wire.field(&sendWindow) }
    }
}

/// Detaches a connection from its session.
package struct DetachCommand: Equatable, Sendable, WireRecord {
    package var session: SessionName
    package var ownerEpoch: OwnerEpoch
    package var reason: DetachReason
    /// The session expiry interval of DISCONNECT, if it had one.
    package var expirySeconds: UInt32?
    /// The highest sequence number that was sent to the client. A resumed session resends entries
    /// up to it with DUP.
    package var sentThrough: UInt64
    /// If not 0, the node is shutting down: the will waits this long for the client to reconnect.
    package var postponeWillSeconds: UInt16 = 0
    package var willCause = WillCause.unknown
    /// See `Session.wasClosedByStop`. Set from `ClusterVersion.retention`.
    package var isClosedByStop = false

    package init(
        session: SessionName, ownerEpoch: OwnerEpoch, reason: DetachReason,
        expirySeconds: UInt32? = nil, sentThrough: UInt64 = 0
    ) {
        self.session = session
        self.ownerEpoch = ownerEpoch
        self.reason = reason
        self.expirySeconds = expirySeconds
        self.sentThrough = sentThrough
    }

    package static var blank: Self {
        Self(session: .blank, ownerEpoch: .none, reason: .willNow)
    }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&session)
        wire.field(&ownerEpoch)
        wire.field(&reason)
        let flags = wire.flags(atMost: 3)
        wire.flag(&isClosedByStop, flags[2])
        wire.field(&expirySeconds, flags[1], filler: 0)
        wire.field(&sentThrough)
        guard wire.continues(if: postponeWillSeconds != 0 || willCause != .unknown) else { return }
        wire.field(&postponeWillSeconds)
        wire.field(&willCause)
    }
}

/// Adds subscriptions to a persistent session. The matching route changes in dist are applied
/// afterwards and are tracked by intent number.
package struct SubscribeCommand: Equatable, Sendable {
    package var session: SessionName
    /// `.none` if the command comes from an administrator.
    package var ownerEpoch: OwnerEpoch
    /// The maximum number of subscriptions of the session. 0 means no limit, and `noneNew` allows
    /// only replacing existing ones.
    package var filtersMax: UInt32
    package static let noneNew = UInt32.max
    package var subscriptions: [StoredSubscription]
    package var carrier: IntentCarrier

    package init(
        session: SessionName, ownerEpoch: OwnerEpoch, filtersMax: UInt32 = 0,
        subscriptions: [StoredSubscription], carrier: IntentCarrier = .home
    ) {
        self.carrier = carrier
        self.session = session
        self.ownerEpoch = ownerEpoch
        self.filtersMax = filtersMax
        self.subscriptions = subscriptions
    }

    func encode(into writer: inout ByteWriter) {
        session.encode(into: &writer)
        writer.append(bigEndian: ownerEpoch.rawValue)
        writer.append(bigEndian: filtersMax)
        writer.append(list16: subscriptions) { $1.encode(into: &$0) }
        carrier.encode(into: &writer)
    }

    init(_ fields: inout FieldReader) {
        session = SessionName(&fields)
        ownerEpoch = OwnerEpoch(fields.u64())
        filtersMax = fields.u32()
        subscriptions = fields.list16(countMax: InboxLimits.itemsPerCommandMax) {
            StoredSubscription(&$0)
        }
        carrier = IntentCarrier(&fields)
    }
}

/// Removes subscriptions from a persistent session.
package struct UnsubscribeCommand: Equatable, Sendable {
    package var session: SessionName
    /// `.none` if the command comes from an administrator.
    package var ownerEpoch: OwnerEpoch
    package var filters: [[UInt8]]
    package var carrier: IntentCarrier

    package init(
        session: SessionName, ownerEpoch: OwnerEpoch, filters: [[UInt8]],
        carrier: IntentCarrier = .home
    ) {
        self.carrier = carrier
        self.session = session
        self.ownerEpoch = ownerEpoch
        self.filters = filters
    }

    func encode(into writer: inout ByteWriter) {
        session.encode(into: &writer)
        writer.append(bigEndian: ownerEpoch.rawValue)
        writer.append(list16: filters) { $0.append(lengthPrefixed16: $1) }
        carrier.encode(into: &writer)
    }

    init(_ fields: inout FieldReader) {
        session = SessionName(&fields)
        ownerEpoch = OwnerEpoch(fields.u64())
        filters = fields.list16(countMax: InboxLimits.itemsPerCommandMax) { $0.bytes16() }
        carrier = IntentCarrier(&fields)
    }
}

/// Records that the route changes of these intents have been applied in dist.
package struct CompleteIntentsCommand: Equatable, Sendable {
    package var session: SessionName
    /// The completed intents. Their filters are needed to compute `isWanted` in the result.
    package var intents: [Completed]
    /// The home worker applied the intents because no other worker had completed them. They may
    /// therefore have reached dist after newer changes of the same routes.
    package var isLate = false

    /// An intent that was applied in dist.
    package struct Completed: Equatable, Sendable {
        package var number: UInt64
        package var filter: [UInt8]
        package init(number: UInt64, filter: [UInt8]) {
            self.number = number
            self.filter = filter
        }
    }

    package init(session: SessionName, intents: [Completed], isLate: Bool = false) {
        self.session = session
        self.intents = intents
        self.isLate = isLate
    }

    func encode(into writer: inout ByteWriter) {
        session.encode(into: &writer)
        writer.append(list16: intents) {
            $0.append(bigEndian: $1.number)
            $0.append(lengthPrefixed16: $1.filter)
        }
        if isLate { writer.append(1) }
    }

    init(_ fields: inout FieldReader) {
        session = SessionName(&fields)
        intents = fields.list16(countMax: InboxLimits.itemsPerCommandMax) {
            Completed(number: $0.u64(), filter: $0.bytes16())
        }
        guard fields.remaining > 0 else { return }
        isLate = fields.u8() == 1
        if !isLate { fields.fail() }
    }
}

/// Ends a session at an administrator's request. The leader asks the session's owner to close its
/// connection.
package struct TerminateCommand: Equatable, Sendable, WireRecord {
    package var session: SessionName
    package var publishesWill: Bool

    package init(session: SessionName, publishesWill: Bool) {
        self.session = session
        self.publishesWill = publishesWill
    }

    package static var blank: Self { Self(session: .blank, publishesWill: false) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&session)
        wire.lenientFlag(&publishesWill)
    }
}

/// Ends some of a tenant's sessions that have been offline for at least `idleSeconds`. The result
/// (`ExpiryResult`) names the `firstBucket` of the next command.
package struct ExpireTenantCommand: Equatable, Sendable, WireRecord {
    package var tenant: [UInt8]
    package var idleSeconds: UInt32
    package var firstBucket: UInt16

    package init(tenant: [UInt8], idleSeconds: UInt32, firstBucket: UInt16) {
        self.tenant = tenant
        self.idleSeconds = idleSeconds
        self.firstBucket = firstBucket
    }

    package static var blank: Self { Self(tenant: [], idleSeconds: 0, firstBucket: 0) }

    package mutating func code(_ wire: inout Wire) {
        wire.bytes16(&tenant)
        wire.field(&idleSeconds)
        wire.field(&firstBucket)
    }
}
