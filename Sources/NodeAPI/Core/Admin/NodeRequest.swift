import Base
import Inbox
import KV
import MQTT
import Policy

/// A request from outside the loops that carries a message or may have to reach another node. Any
/// other request is a method of `NodeControl`.
///
/// Each request gets one response, from one worker. The caller combines several requests where one
/// is not enough (a complete list, or a session on another worker). A request includes its tenant
/// and has a binary encoding, so it can be sent to another node as well as to another loop.
///
/// ```
///   envelope:  version u8 (1) | ticket u64 | target node u64, worker u16 | kind u8 | fields
/// ```
package enum NodeRequest: Equatable, Sendable {
    case publish(AdminPublish)
    /// A page of the target worker's connected transient sessions. The cursor after its last
    /// session points to the node's next worker (`AdminWorkerCursor`).
    case connectedSessions(AdminList)
    /// The details of a connection. Sent to the worker that `NodeControl.session` named.
    case connection(AdminConnectionName)
    /// A page of the subscriptions of a transient session. Sent to the session's worker.
    case connectionSubscriptions(AdminConnectionName, skip: UInt32)
    /// Closes a connection. A persistent session is kept.
    case disconnect(AdminConnectionName)
    /// Adds a subscription to a transient session. Sent to the session's worker.
    case subscribeConnection(AdminConnectionName, AdminSubscription)
    case unsubscribeConnection(AdminConnectionName, filter: [UInt8])
    /// Sends a connection the retained messages of a subscription that it has just been given.
    case sendRetained(AdminConnectionName, AdminSubscription)
    /// Applies a batch of changes to the replicated configuration, completely or not at all. The
    /// response is `configurationChanged`, or a refusal such as `unavailable` or `tooLarge`.
    case changeConfiguration([StoredChange])
    /// Queues, bulk changes and publishes with an idempotency key.
    case data(DataRequest)
    case diagnostic(DiagnosticRequest)
    case backup(BackupRequest)
    case connector(ConnectorRequest)
    case rebalance(RebalanceRequest)
    case repair(RepairRequest)
    /// The counters and gauges of the target worker.
    case snapshot
    /// Splits a range or transfers its leadership. Sent to the worker that leads the range; any
    /// other worker responds with the leader's address.
    case changeRange(RangeID, AdminRangeChange)
    /// Shows the verification of a range, and first starts one if `begins` is set. Like
    /// `changeRange`, it is sent to the worker that leads the range.
    case verifyRange(RangeID, begins: Bool)
}

/// Identifies a session by its tenant and client ID.
package struct AdminSessionName: Equatable, Hashable, Sendable, WireRecord {
    package var tenant: TenantName
    package var clientID: [UInt8]

    package init(tenant: TenantName, clientID: [UInt8]) {
        self.tenant = tenant
        self.clientID = clientID
    }

    package var inboxName: SessionName { SessionName(tenant: tenant.bytes, clientID: clientID) }

    /// Whether a request for a session must refuse this name. Otherwise a tenant's key could delete
    /// the queue of a sink, or change its filters.
    package var isHidden: Bool { QueueRole(clientID).isHiddenFromSessions }

    package static var blank: Self { Self(tenant: .standard, clientID: []) }

    package mutating func code(_ wire: inout Wire) {
        codeAnyQueue(&wire)
        wire.require(!isHidden)
    }

    /// For a request that may also name a queue without a client.
    mutating func codeAnyQueue(_ wire: inout Wire) {
        wire.field(&tenant)
        wire.bytes16(&clientID)
    }
}

/// Identifies a session and the connection that it had when its address was looked up.
package struct AdminConnectionName: Equatable, Sendable, WireRecord {
    package var session: AdminSessionName
    package var token: UInt64

    package init(session: AdminSessionName, token: UInt64) {
        self.session = session
        self.token = token
    }

    package static var blank: Self { Self(session: .blank, token: 0) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&session)
        wire.field(&token)
    }
}

/// A message to be published.
package struct AdminPublish: Equatable, Sendable, WireRecord {
    package var tenant: TenantName
    package var message: AdminMessage
    /// Whether the broker itself publishes the message, in which case the topic may begin with `$`.
    package var isSystem = false
    /// Whether the stamps that the message has are trusted, as in an administrator's import. Such a
    /// request never leaves its node.
    package var keepsStamps = false

    /// Selects the worker for the request. One worker keeps a publisher's messages in order.
    package var publisherHash: UInt64 {
        MessageRecord.publisherHash(tenant: tenant.bytes, clientID: message.publisher)
    }

    package init(tenant: TenantName, message: AdminMessage) {
        self.tenant = tenant
        self.message = message
    }

    package static var blank: Self { Self(tenant: .standard, message: .blank) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&tenant)
        let flags = wire.flags(atMost: 3)
        wire.flag(&isSystem, flags[1])
        wire.flag(&keepsStamps, flags[2])
        wire.field(&message)
    }
}

/// A request for one page of a list within a tenant.
package struct AdminList: Equatable, Sendable, WireRecord {
    /// Selects which sessions are listed.
    package enum Presence: UInt8, Sendable, CaseIterable, WireValue {
        case any = 0
        case online = 1
        case offline = 2
    }

    package var tenant: TenantName
    /// A topic filter, or a client ID prefix.
    package var pattern: [UInt8] = []
    package var presence = Presence.any
    package var search = AdminSearch()
    /// The cursor returned with the previous page; empty for the first page.
    package var cursor: [UInt8] = []
    package var limit = 100

    package init(tenant: TenantName) { self.tenant = tenant }

    /// `limit`, brought into the bounds of a page.
    package var pageSize: Int { min(max(limit, 1), NodeRequestLimits.pageMax) }

    package static var blank: Self { Self(tenant: .standard) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&tenant)
        wire.bytes16(&pattern)
        wire.field(&presence)
        wire.bytes32(&cursor)
        wire.number(&limit, .u32)
        if wire.isReading { limit = pageSize }
        wire.field(&search)
    }
}

/// A subscription in an admin request or response.
package struct AdminSubscription: Equatable, Sendable, WireRecord {
    package var filter: [UInt8]
    package var options: SubscriptionOptions
    /// 0 for none.
    package var subscriptionID: UInt32 = 0

    package init(filter: [UInt8], options: SubscriptionOptions, subscriptionID: UInt32 = 0) {
        self.filter = filter
        self.options = options
        self.subscriptionID = subscriptionID
    }

    package static var blank: Self {
        Self(filter: [], options: SubscriptionOptions(rawValue: 0))
    }

    package mutating func code(_ wire: inout Wire) {
        wire.bytes16(&filter)
        var bits = options.rawValue
        wire.field(&bits)
        // QoS 3, retain handling 3 and the reserved bits are not allowed.
        wire.require(bits & 3 != 3 && bits & 0x30 != 0x30 && bits < 0x40)
        if wire.isValid { options = SubscriptionOptions(rawValue: bits) }
        wire.field(&subscriptionID)
    }
}

extension NodeRequest {
    package static let formatVersion: UInt8 = 1

    /// Never reuse a missing number: an earlier release has given it another meaning.
    private enum Kind: UInt8, WireValue {
        case publish = 1
        case connectedSessions = 6
        case connection = 8
        case connectionSubscriptions = 10
        case disconnect = 11
        case subscribeConnection = 15
        case unsubscribeConnection = 16
        case snapshot = 17
        case changeRange = 26
        case data = 64
        case diagnostic = 80
        case backup = 88
        case verifyRange = 94
        case changeConfiguration = 100
        case connector = 110
        case rebalance = 120
        case repair = 130
        case sendRetained = 140
    }

    /// A decoded envelope: a request with its ticket and target worker.
    package struct Envelope {
        package var ticket: UInt64
        package var address: WorkerAddress
        /// Nil if the request could not be decoded.
        package var request: NodeRequest?
    }

    /// The mail that makes a worker run the `NodeCall` with this ticket. It is only the ticket, and
    /// so is shorter than any envelope.
    package static func mail(forCall ticket: UInt64) -> [UInt8] { Wire.encode(ticket.write) }

    /// Returns nil unless the bytes are the mail for a call.
    package static func ticket(ofCall mail: UnsafeRawBufferPointer) -> UInt64? {
        mail.count == 8 ? UInt64(bigEndian: mail.loadUnaligned(as: UInt64.self)) : nil
    }

    /// Encodes the request in an envelope addressed to a worker.
    package func envelope(ticket: UInt64, to address: WorkerAddress) -> [UInt8] {
        Wire.encode { wire in
            wire.put(Self.formatVersion, ticket, address)
            write(to: &wire)
        }
    }

    /// Decodes an envelope. Returns nil if its header is invalid.
    package static func decode(envelope: RawSpan) -> Envelope? {
        var wire = Wire(reading: envelope.borrowedBytes)
        wire.version(formatVersion)
        var envelope = Envelope(ticket: wire.read(), address: wire.read())
        guard wire.isValid else { return nil }
        let request = read(from: &wire)
        if wire.isValid, wire.unread.isEmpty { envelope.request = request }
        return envelope
    }

    private func write(to wire: inout Wire) {
        switch self {
        case .publish(let publish): wire.put(Kind.publish, publish)
        case .connectedSessions(let list): wire.put(Kind.connectedSessions, list)
        case .connection(let name): wire.put(Kind.connection, name)
        case .connectionSubscriptions(let name, let skip):
            wire.put(Kind.connectionSubscriptions, name, skip)
        case .disconnect(let name): wire.put(Kind.disconnect, name)
        case .subscribeConnection(let name, let subscription):
            wire.put(Kind.subscribeConnection, name, subscription)
        case .unsubscribeConnection(let name, let filter):
            wire.put(Kind.unsubscribeConnection, name, Bytes16(filter))
        case .sendRetained(let name, let subscription):
            wire.put(Kind.sendRetained, name, subscription)
        case .changeConfiguration(let batch):
            wire.put(Kind.changeConfiguration)
            wire.write { StoredChange.encode(batch, into: &$0) }
        case .data(let request): wire.put(Kind.data, request)
        case .diagnostic(let request): wire.put(Kind.diagnostic, request)
        case .backup(let request): wire.put(Kind.backup, request)
        case .connector(let request): wire.put(Kind.connector, request)
        case .rebalance(let request): wire.put(Kind.rebalance, request)
        case .repair(let request): wire.put(Kind.repair, request)
        case .snapshot: wire.put(Kind.snapshot)
        case .changeRange(let range, let change): wire.put(Kind.changeRange, range, change)
        case .verifyRange(let range, let begins): wire.put(Kind.verifyRange, range, begins)
        }
    }

    private static func read(from wire: inout Wire) -> Self {
        switch wire.read() as Kind {
        case .publish: .publish(wire.read())
        case .connectedSessions: .connectedSessions(wire.read())
        case .connection: .connection(wire.read())
        case .connectionSubscriptions: .connectionSubscriptions(wire.read(), skip: wire.read())
        case .disconnect: .disconnect(wire.read())
        case .subscribeConnection: .subscribeConnection(wire.read(), wire.read())
        case .unsubscribeConnection: .unsubscribeConnection(wire.read(), filter: wire.bytes16())
        case .sendRetained: .sendRetained(wire.read(), wire.read())
        case .changeConfiguration: .changeConfiguration(wire.read(or: [], StoredChange.decode))
        case .data: .data(wire.read())
        case .diagnostic: .diagnostic(wire.read())
        case .backup: .backup(wire.read())
        case .connector: .connector(wire.read())
        case .rebalance: .rebalance(wire.read())
        case .repair: .repair(wire.read())
        case .snapshot: .snapshot
        case .changeRange: .changeRange(wire.read(), wire.read())
        case .verifyRange: .verifyRange(wire.read(), begins: wire.read())
        }
    }
}
