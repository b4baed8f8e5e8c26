import Base
import Inbox
import KV
import MQTT
import Policy

/// A request to a node from outside its loops, made by the HTTP API or the publisher of $SYS
/// topics.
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
    /// A page of retained topics, without their messages.
    case retainedList(AdminList)
    case retainedShow(TenantName, topic: [UInt8])
    case retainedClear(TenantName, topic: [UInt8])
    /// A page of persistent sessions, read from the ranges.
    case storedSessions(AdminList)
    /// A page of the target worker's connected transient sessions. The cursor after its last
    /// session points to the node's next worker (`AdminWorkerCursor`).
    case connectedSessions(AdminList)
    /// One session as recorded in the ranges, and the address of its connection.
    case session(AdminSessionName)
    /// The details of a connection. Sent to the worker that the response to `session` named.
    case connection(AdminConnectionName)
    /// A page of subscriptions. Those of a persistent session are read from its range, and those of
    /// a transient session (`connectionSubscriptions`) from its worker.
    case subscriptions(AdminSessionName, skip: UInt32)
    case connectionSubscriptions(AdminConnectionName, skip: UInt32)
    /// Closes a connection. A persistent session is kept.
    case disconnect(AdminConnectionName)
    /// Deletes a session, persistent or not, and closes its connection.
    case terminate(AdminSessionName, publishesWill: Bool)
    /// Adds a subscription to a persistent session, connected or not.
    case subscribe(AdminSessionName, AdminSubscription)
    case unsubscribe(AdminSessionName, filter: [UInt8])
    /// Adds a subscription to a transient session. Sent to the session's worker.
    case subscribeConnection(AdminConnectionName, AdminSubscription)
    case unsubscribeConnection(AdminConnectionName, filter: [UInt8])
    /// Sends a connection the retained messages of a subscription that it has just been given.
    case sendRetained(AdminConnectionName, AdminSubscription)
    /// Applies a batch of changes to the replicated configuration, completely or not at all. The
    /// response is `configurationChanged`, or a refusal such as `unavailable` or `tooLarge`.
    case changeConfiguration([StoredChange])
    /// Queues, shared groups, bulk changes and publishes with an idempotency key.
    case data(DataRequest)
    case diagnostic(DiagnosticRequest)
    case backup(BackupRequest)
    case connector(ConnectorRequest)
    case rebalance(RebalanceRequest)
    case repair(RepairRequest)
    /// The counters and gauges of the target worker.
    case snapshot
    /// Whether the target worker is able to serve clients.
    case health
    /// The nodes of the cluster.
    case nodes
    /// The ranges of all stores.
    case ranges
    /// Takes a node out of service, or puts it back.
    case nodeDrain(NodeID, isDrained: Bool)
    /// Makes a node that is waiting for its seeds bootstrap a new cluster. Handled by
    /// `AdminGateway`, before the loops run.
    case clusterInit
    /// Hands a node's replicas over to other nodes, and then stops the node.
    case nodeLeave(NodeID)
    /// Permanently removes a dead node. Requires `isForced` if a range has no quorum without it.
    case nodeRemove(NodeID, isForced: Bool = false)
    /// Recovers the ranges that have no quorum because nodes are permanently lost.
    case recover(RecoveryRequest)
    /// Splits a range or transfers its leadership. Sent to the worker that leads the range; any
    /// other worker responds with the leader's address.
    case changeRange(RangeID, AdminRangeChange)
    /// Shows the verification of a range, and first starts one if `begins` is set. Like
    /// `changeRange`, it is sent to the worker that leads the range.
    case verifyRange(RangeID, begins: Bool)
    /// The load of every loop and the balancer's recent decisions.
    case balancer
    /// Pauses or resumes the balancer on all nodes.
    case pauseBalancer(Bool)
    /// The active cluster version, and the versions of each node.
    case versions
    /// Raises the active cluster version.
    case finalize(ClusterVersion)
    /// The number of voters of each store.
    case replicaCounts
    /// Sent only to the node's own workers.
    case zones
    /// Changes the number of voters of each range of a store.
    case setVoters(StoreKind, Int)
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

    package static var blank: Self { Self(tenant: .standard, clientID: []) }

    package mutating func code(_ wire: inout Wire) {
        codeAnyQueue(&wire)
        // Otherwise a tenant's key could delete the queue of a sink, or change its filters.
        wire.require(!QueueRole(clientID).isHiddenFromSessions)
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

    package static var blank: Self { Self(tenant: .standard) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&tenant)
        wire.bytes16(&pattern)
        wire.field(&presence)
        wire.bytes32(&cursor)
        wire.number(&limit, .u32)
        wire.clamp(&limit, to: 1...NodeRequestLimits.pageMax)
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

    private enum Kind: UInt8, WireValue {
        case publish = 1
        case retainedList = 2
        case retainedShow = 3
        case retainedClear = 4
        case storedSessions = 5
        case connectedSessions = 6
        case session = 7
        case connection = 8
        case subscriptions = 9
        case connectionSubscriptions = 10
        case disconnect = 11
        case terminate = 12
        case subscribe = 13
        case unsubscribe = 14
        case subscribeConnection = 15
        case unsubscribeConnection = 16
        case snapshot = 17
        case health = 18
        case nodes = 19
        case nodeLeave = 20
        case nodeRemove = 21
        case ranges = 22
        case nodeDrain = 23
        case clusterInit = 24
        case recover = 25
        case changeRange = 26
        case balancer = 27
        case pauseBalancer = 28
        case replicaCounts = 29
        case setVoters = 30
        case zones = 31
        case data = 64
        case diagnostic = 80
        case backup = 88
        case versions = 90
        case finalize = 91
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
        case .retainedList(let list): wire.put(Kind.retainedList, list)
        case .retainedShow(let tenant, let topic):
            wire.put(Kind.retainedShow, tenant, Bytes16(topic))
        case .retainedClear(let tenant, let topic):
            wire.put(Kind.retainedClear, tenant, Bytes16(topic))
        case .storedSessions(let list): wire.put(Kind.storedSessions, list)
        case .connectedSessions(let list): wire.put(Kind.connectedSessions, list)
        case .session(let name): wire.put(Kind.session, name)
        case .connection(let name): wire.put(Kind.connection, name)
        case .subscriptions(let name, let skip): wire.put(Kind.subscriptions, name, skip)
        case .connectionSubscriptions(let name, let skip):
            wire.put(Kind.connectionSubscriptions, name, skip)
        case .disconnect(let name): wire.put(Kind.disconnect, name)
        case .terminate(let name, let publishesWill): wire.put(Kind.terminate, name, publishesWill)
        case .subscribe(let name, let subscription): wire.put(Kind.subscribe, name, subscription)
        case .unsubscribe(let name, let filter): wire.put(Kind.unsubscribe, name, Bytes16(filter))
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
        case .health: wire.put(Kind.health)
        case .nodes: wire.put(Kind.nodes)
        case .ranges: wire.put(Kind.ranges)
        case .nodeDrain(let node, let isDrained): wire.put(Kind.nodeDrain, node, isDrained)
        case .clusterInit: wire.put(Kind.clusterInit)
        case .nodeLeave(let node): wire.put(Kind.nodeLeave, node)
        case .nodeRemove(let node, let isForced): wire.put(Kind.nodeRemove, node, isForced)
        case .recover(let request): wire.put(Kind.recover, request)
        case .changeRange(let range, let change): wire.put(Kind.changeRange, range, change)
        case .verifyRange(let range, let begins): wire.put(Kind.verifyRange, range, begins)
        case .balancer: wire.put(Kind.balancer)
        case .pauseBalancer(let isPaused): wire.put(Kind.pauseBalancer, isPaused)
        case .versions: wire.put(Kind.versions)
        case .finalize(let version): wire.put(Kind.finalize, version)
        case .replicaCounts: wire.put(Kind.replicaCounts)
        case .zones: wire.put(Kind.zones)
        case .setVoters(let store, let count): wire.put(Kind.setVoters, store, count)
        }
    }

    private static func read(from wire: inout Wire) -> Self {
        switch wire.read() as Kind {
        case .publish: .publish(wire.read())
        case .retainedList: .retainedList(wire.read())
        case .retainedShow: .retainedShow(wire.read(), topic: wire.bytes16())
        case .retainedClear: .retainedClear(wire.read(), topic: wire.bytes16())
        case .storedSessions: .storedSessions(wire.read())
        case .connectedSessions: .connectedSessions(wire.read())
        case .session: .session(wire.read())
        case .connection: .connection(wire.read())
        case .subscriptions: .subscriptions(wire.read(), skip: wire.read())
        case .connectionSubscriptions: .connectionSubscriptions(wire.read(), skip: wire.read())
        case .disconnect: .disconnect(wire.read())
        case .terminate: .terminate(wire.read(), publishesWill: wire.read())
        case .subscribe: .subscribe(wire.read(), wire.read())
        case .unsubscribe: .unsubscribe(wire.read(), filter: wire.bytes16())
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
        case .health: .health
        case .nodes: .nodes
        case .ranges: .ranges
        case .nodeDrain: .nodeDrain(wire.read(), isDrained: wire.read())
        case .clusterInit: .clusterInit
        case .nodeLeave: .nodeLeave(wire.read())
        case .nodeRemove: .nodeRemove(wire.read(), isForced: wire.read())
        case .recover: .recover(wire.read())
        case .changeRange: .changeRange(wire.read(), wire.read())
        case .verifyRange: .verifyRange(wire.read(), begins: wire.read())
        case .balancer: .balancer
        case .pauseBalancer: .pauseBalancer(wire.read())
        case .versions: .versions
        case .finalize: .finalize(wire.read())
        case .replicaCounts: .replicaCounts
        case .zones: .zones
        case .setVoters: .setVoters(wire.read(), wire.read())
        }
    }
}
