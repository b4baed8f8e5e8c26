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
    /// Sends a connection the retained messages of a subscription that it has just been given. It
    /// goes to another node from `ClusterVersion.fingerprints` on.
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

    private enum Kind: UInt8 {
        case data = 64
        case diagnostic = 80
        case backup = 88
        case versions = 90, finalize
        case verifyRange = 94
        case publish = 1, retainedList, retainedShow, retainedClear, storedSessions
        case connectedSessions, session, connection, subscriptions, connectionSubscriptions
        case disconnect, terminate, subscribe, unsubscribe, subscribeConnection
        case unsubscribeConnection, snapshot, health, nodes, nodeLeave, nodeRemove
        case ranges, nodeDrain, clusterInit, recover
        case changeRange, balancer, pauseBalancer, replicaCounts, setVoters, zones
        case changeConfiguration = 100
        case connector = 110
        case rebalance = 120
        case repair = 130
        case sendRetained = 140
    }

    private var kind: Kind {
        switch self {
        case .publish: .publish
        case .retainedList: .retainedList
        case .retainedShow: .retainedShow
        case .retainedClear: .retainedClear
        case .storedSessions: .storedSessions
        case .connectedSessions: .connectedSessions
        case .session: .session
        case .connection: .connection
        case .subscriptions: .subscriptions
        case .connectionSubscriptions: .connectionSubscriptions
        case .disconnect: .disconnect
        case .data: .data
        case .diagnostic: .diagnostic
        case .backup: .backup
        case .connector: .connector
        case .rebalance: .rebalance
        case .repair: .repair
        case .terminate: .terminate
        case .subscribe: .subscribe
        case .unsubscribe: .unsubscribe
        case .subscribeConnection: .subscribeConnection
        case .unsubscribeConnection: .unsubscribeConnection
        case .sendRetained: .sendRetained
        case .recover: .recover
        case .changeConfiguration: .changeConfiguration
        case .snapshot: .snapshot
        case .health: .health
        case .nodes: .nodes
        case .ranges: .ranges
        case .nodeDrain: .nodeDrain
        case .clusterInit: .clusterInit
        case .nodeLeave: .nodeLeave
        case .nodeRemove: .nodeRemove
        case .changeRange: .changeRange
        case .verifyRange: .verifyRange
        case .balancer: .balancer
        case .pauseBalancer: .pauseBalancer
        case .versions: .versions
        case .finalize: .finalize
        case .replicaCounts: .replicaCounts
        case .zones: .zones
        case .setVoters: .setVoters
        }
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
        var writer = ByteWriter(capacity: 128)
        writer.append(Self.formatVersion)
        writer.append(bigEndian: ticket)
        writer.append(address: address)
        writer.append(kind.rawValue)
        encodeFields(into: &writer)
        return writer.array
    }

    private func encodeFields(into writer: inout ByteWriter) {
        switch self {
        case .publish(let publish):
            writer.append(text: publish.tenant.text)
            writer.append(publish.flags)
            publish.message.encode(into: &writer)
        case .retainedList(let list), .storedSessions(let list), .connectedSessions(let list):
            list.encode(into: &writer)
        case .retainedShow(let tenant, let topic), .retainedClear(let tenant, let topic):
            writer.append(text: tenant.text)
            writer.append(lengthPrefixed16: topic)
        case .data(let request): request.encode(into: &writer)
        case .diagnostic(let request): request.encode(into: &writer)
        case .backup(let request): request.encode(into: &writer)
        case .rebalance(let request): request.encode(into: &writer)
        case .repair(let request): request.encode(into: &writer)
        case .connector(let request): request.encode(into: &writer)
        case .session(let name): name.encode(into: &writer)
        case .connection(let name), .disconnect(let name): name.encode(into: &writer)
        case .subscriptions(let name, let skip):
            name.encode(into: &writer)
            writer.append(bigEndian: skip)
        case .connectionSubscriptions(let name, let skip):
            name.encode(into: &writer)
            writer.append(bigEndian: skip)
        case .terminate(let name, let publishesWill):
            name.encode(into: &writer)
            writer.append(flag: publishesWill)
        case .subscribe(let name, let subscription):
            name.encode(into: &writer)
            subscription.encode(into: &writer)
        case .unsubscribe(let name, let filter):
            name.encode(into: &writer)
            writer.append(lengthPrefixed16: filter)
        case .subscribeConnection(let name, let subscription),
            .sendRetained(let name, let subscription):
            name.encode(into: &writer)
            subscription.encode(into: &writer)
        case .unsubscribeConnection(let name, let filter):
            name.encode(into: &writer)
            writer.append(lengthPrefixed16: filter)
        case .recover(let request): request.encode(into: &writer)
        case .changeConfiguration(let batch): StoredChange.encode(batch, into: &writer)
        case .nodeLeave(let node): writer.append(bigEndian: node.rawValue)
        case .nodeRemove(let node, let flag), .nodeDrain(let node, let flag):
            writer.append(bigEndian: node.rawValue)
            writer.append(flag: flag)
        case .changeRange(let range, let change):
            writer.append(rangeID: range)
            change.encode(into: &writer)
        case .versions: break
        case .finalize(let version): writer.append(version.rawValue)
        case .verifyRange(let range, let begins):
            writer.append(rangeID: range)
            writer.append(flag: begins)
        case .pauseBalancer(let isPaused): writer.append(flag: isPaused)
        case .setVoters(let store, let count):
            writer.append(store.rawValue)
            writer.append(amount: count)
        case .snapshot, .health, .nodes, .ranges, .clusterInit, .balancer, .replicaCounts, .zones:
            break
        }
    }

    /// Decodes an envelope. Returns nil if its header is invalid.
    package static func decode(envelope: RawSpan) -> Envelope? {
        var reader = ByteReader(envelope)
        do throws(ByteShortage) {
            guard try reader.readUInt8(envelope) == formatVersion else { return nil }
            let ticket = try reader.readUInt64(envelope)
            let address = try reader.readWorkerAddress(envelope)
            return Envelope(
                ticket: ticket, address: address, request: decodeFields(envelope, &reader))
        } catch {
            return nil
        }
    }

    private static func decodeFields(
        _ bytes: RawSpan, _ reader: inout ByteReader
    ) -> NodeRequest? {
        do throws(ByteShortage) {
            guard let kind = Kind(rawValue: try reader.readUInt8(bytes)) else { return nil }
            let request = try decode(kind, bytes, &reader)
            return reader.isAtEnd ? request : nil
        } catch {
            return nil
        }
    }

    private static func decode(
        _ kind: Kind, _ bytes: RawSpan, _ reader: inout ByteReader
    ) throws(ByteShortage) -> NodeRequest {
        switch kind {
        case .publish: .publish(try AdminPublish(bytes, &reader, mayKeepStamps: true))
        case .retainedList: .retainedList(try AdminList(bytes, &reader))
        case .retainedShow:
            .retainedShow(try reader.tenant(bytes), topic: try reader.bytes16(bytes))
        case .retainedClear:
            .retainedClear(try reader.tenant(bytes), topic: try reader.bytes16(bytes))
        case .storedSessions: .storedSessions(try AdminList(bytes, &reader))
        case .connectedSessions: .connectedSessions(try AdminList(bytes, &reader))
        case .data: .data(try DataRequest(bytes, &reader))
        case .diagnostic: .diagnostic(try DiagnosticRequest(bytes, &reader))
        case .backup: .backup(try BackupRequest(bytes, &reader))
        case .rebalance: .rebalance(try RebalanceRequest(bytes, &reader))
        case .repair: .repair(try RepairRequest(bytes, &reader))
        case .connector: .connector(try ConnectorRequest(bytes, &reader))
        case .session: .session(try AdminSessionName(bytes, &reader))
        case .connection: .connection(try AdminConnectionName(bytes, &reader))
        case .subscriptions:
            .subscriptions(
                try AdminSessionName(bytes, &reader), skip: try reader.readUInt32(bytes))
        case .connectionSubscriptions:
            .connectionSubscriptions(
                try AdminConnectionName(bytes, &reader), skip: try reader.readUInt32(bytes))
        case .disconnect: .disconnect(try AdminConnectionName(bytes, &reader))
        case .terminate:
            .terminate(
                try AdminSessionName(bytes, &reader), publishesWill: try reader.flag(bytes))
        case .subscribe:
            .subscribe(
                try AdminSessionName(bytes, &reader), try AdminSubscription(bytes, &reader))
        case .unsubscribe:
            .unsubscribe(try AdminSessionName(bytes, &reader), filter: try reader.bytes16(bytes))
        case .subscribeConnection:
            .subscribeConnection(
                try AdminConnectionName(bytes, &reader), try AdminSubscription(bytes, &reader))
        case .sendRetained:
            .sendRetained(
                try AdminConnectionName(bytes, &reader), try AdminSubscription(bytes, &reader))
        case .unsubscribeConnection:
            .unsubscribeConnection(
                try AdminConnectionName(bytes, &reader), filter: try reader.bytes16(bytes))
        case .snapshot: .snapshot
        case .health: .health
        case .nodes: .nodes
        case .ranges: .ranges
        case .clusterInit: .clusterInit
        case .nodeDrain:
            .nodeDrain(NodeID(try reader.readUInt64(bytes)), isDrained: try reader.flag(bytes))
        case .recover: .recover(try RecoveryRequest(bytes, &reader))
        case .changeConfiguration: .changeConfiguration(try StoredChange.decode(bytes, &reader))
        case .nodeLeave: .nodeLeave(NodeID(try reader.readUInt64(bytes)))
        case .nodeRemove:
            .nodeRemove(NodeID(try reader.readUInt64(bytes)), isForced: try reader.flag(bytes))
        case .changeRange:
            .changeRange(try reader.readRangeID(bytes), try AdminRangeChange(bytes, &reader))
        case .verifyRange:
            .verifyRange(try reader.readRangeID(bytes), begins: try reader.flag(bytes))
        case .balancer: .balancer
        case .versions: .versions
        case .finalize: .finalize(ClusterVersion(rawValue: try reader.readUInt8(bytes)))
        case .pauseBalancer: .pauseBalancer(try reader.flag(bytes))
        case .replicaCounts: .replicaCounts
        case .zones: .zones
        case .setVoters: .setVoters(try reader.store(bytes), try reader.amount(bytes))
        }
    }
}
