import Base
import KV
import MQTT
import Policy

/// What may be asked of a node from outside its loops: by the HTTP API, the console and the
/// publisher of $SYS topics.
///
/// Each request is answered once, by one worker; what needs several (a whole list, a session that
/// lives on another worker) its caller puts together. A value with a form in bytes, so that it
/// travels to another node as well as to another loop; it carries its tenant.
///
/// ```
///  letter:   version u8 (1) | ticket u64 | node u64, worker u16 that is asked | kind u8 | fields
/// ```
package enum NodeRequest: Equatable, Sendable {
    case publish(AdminPublish)
    /// A page of retained topics, without their messages.
    case retainedList(AdminList)
    case retainedShow(TenantName, topic: [UInt8])
    case retainedClear(TenantName, topic: [UInt8])
    /// A page of stored sessions, from the ranges.
    case storedSessions(AdminList)
    /// A page of connected transient sessions of the worker that is asked. The cursor behind its
    /// last one names the next worker of the node (`AdminWorkerCursor`).
    case connectedSessions(AdminList)
    /// What the ranges know of one session, and where its connection is.
    case session(AdminSessionName)
    /// What the owner knows of its connection; asked at the place that `session` named.
    case connection(AdminConnectionName)
    /// Subscriptions: of a stored session from its range, of a transient one at its place.
    case subscriptions(AdminSessionName, skip: UInt32)
    case connectionSubscriptions(AdminConnectionName, skip: UInt32)
    /// Ends a connection; a stored session stays.
    case disconnect(AdminConnectionName)
    /// Ends a session for good, stored or not, and its connection.
    case terminate(AdminSessionName, publishesWill: Bool)
    /// A subscription of a stored session, connected or not.
    case subscribe(AdminSessionName, AdminSubscription)
    case unsubscribe(AdminSessionName, filter: [UInt8])
    /// A subscription of a transient session, at its place.
    case subscribeConnection(AdminConnectionName, AdminSubscription)
    case unsubscribeConnection(AdminConnectionName, filter: [UInt8])
    /// The counters and gauges of the worker that is asked.
    case snapshot
    /// Whether the worker serves.
    case health
    /// The nodes of the cluster.
    case nodes
    /// The ranges of all stores.
    case ranges
    /// Takes a node out of service, or puts it back.
    case nodeDrain(NodeID, isDrained: Bool)
    /// A node that waits for its seeds begins a cluster. Answered by `AdminGateway`, before loops
    /// run.
    case clusterInit
    /// Others take over what a node has; then it ends.
    case nodeLeave(NodeID)
    /// A dead node does not come back. If a range has no majority without it, only by force.
    case nodeRemove(NodeID, isForced: Bool = false)
    /// Nodes are lost for good: ranges that have no majority without them are to go on.
    case recover(RecoveryRequest)
}

/// A session by its tenant and client id.
package struct AdminSessionName: Equatable, Hashable, Sendable {
    package var tenant: TenantName
    package var clientID: [UInt8]

    package init(tenant: TenantName, clientID: [UInt8]) {
        self.tenant = tenant
        self.clientID = clientID
    }
}

/// A session and the connection that it had when its place was asked for.
package struct AdminConnectionName: Equatable, Sendable {
    package var session: AdminSessionName
    package var token: UInt64

    package init(session: AdminSessionName, token: UInt64) {
        self.session = session
        self.token = token
    }
}

/// A message to be published.
package struct AdminPublish: Equatable, Sendable {
    package var tenant: TenantName
    package var message: AdminMessage
    /// The server's own: may begin with `$`.
    package var isSystem = false

    package init(tenant: TenantName, message: AdminMessage) {
        self.tenant = tenant
        self.message = message
    }
}

/// A page of a list of a tenant's.
package struct AdminList: Equatable, Sendable {
    /// Sessions that are listed.
    package enum Presence: UInt8, Sendable, CaseIterable {
        case any = 0
        case online = 1
        case offline = 2
    }

    package var tenant: TenantName
    /// A topic filter, or the beginning of client ids.
    package var pattern: [UInt8] = []
    package var presence = Presence.any
    /// Of the page before; empty for the first.
    package var cursor: [UInt8] = []
    package var limit = 100

    package init(tenant: TenantName) { self.tenant = tenant }
}

/// A subscription as the door takes and shows it.
package struct AdminSubscription: Equatable, Sendable {
    package var filter: [UInt8]
    package var options: SubscriptionOptions
    /// 0 for none.
    package var subscriptionID: UInt32 = 0

    package init(filter: [UInt8], options: SubscriptionOptions, subscriptionID: UInt32 = 0) {
        self.filter = filter
        self.options = options
        self.subscriptionID = subscriptionID
    }
}

extension NodeRequest {
    package static let formatVersion: UInt8 = 1

    private enum Kind: UInt8 {
        case publish = 1, retainedList, retainedShow, retainedClear, storedSessions
        case connectedSessions, session, connection, subscriptions, connectionSubscriptions
        case disconnect, terminate, subscribe, unsubscribe, subscribeConnection
        case unsubscribeConnection, snapshot, health, nodes, nodeLeave, nodeRemove
        case ranges, nodeDrain, clusterInit, recover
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
        case .terminate: .terminate
        case .subscribe: .subscribe
        case .unsubscribe: .unsubscribe
        case .subscribeConnection: .subscribeConnection
        case .unsubscribeConnection: .unsubscribeConnection
        case .recover: .recover
        case .snapshot: .snapshot
        case .health: .health
        case .nodes: .nodes
        case .ranges: .ranges
        case .nodeDrain: .nodeDrain
        case .clusterInit: .clusterInit
        case .nodeLeave: .nodeLeave
        case .nodeRemove: .nodeRemove
        }
    }

    /// What a letter says.
    package struct Letter {
        package var ticket: UInt64
        package var address: WorkerAddress
        /// Nil if it cannot be understood.
        package var request: NodeRequest?
    }

    /// The letter that carries the request to a place.
    package func letter(ticket: UInt64, to address: WorkerAddress) -> [UInt8] {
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
            writer.append(flag: publish.isSystem)
            publish.message.encode(into: &writer)
        case .retainedList(let list), .storedSessions(let list), .connectedSessions(let list):
            list.encode(into: &writer)
        case .retainedShow(let tenant, let topic), .retainedClear(let tenant, let topic):
            writer.append(text: tenant.text)
            writer.append(lengthPrefixed16: topic)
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
        case .subscribeConnection(let name, let subscription):
            name.encode(into: &writer)
            subscription.encode(into: &writer)
        case .unsubscribeConnection(let name, let filter):
            name.encode(into: &writer)
            writer.append(lengthPrefixed16: filter)
        case .recover(let request): request.encode(into: &writer)
        case .nodeLeave(let node): writer.append(bigEndian: node.rawValue)
        case .nodeRemove(let node, let flag), .nodeDrain(let node, let flag):
            writer.append(bigEndian: node.rawValue)
            writer.append(flag: flag)
        case .snapshot, .health, .nodes, .ranges, .clusterInit: break
        }
    }

    /// Nil if it is no letter of the door.
    package static func decode(letter: RawSpan) -> Letter? {
        var reader = ByteReader(letter)
        do throws(ByteShortage) {
            guard try reader.readUInt8(letter) == formatVersion else { return nil }
            let ticket = try reader.readUInt64(letter)
            let address = try reader.readWorkerAddress(letter)
            return Letter(ticket: ticket, address: address, request: decodeFields(letter, &reader))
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
        case .publish: .publish(try AdminPublish(bytes, &reader))
        case .retainedList: .retainedList(try AdminList(bytes, &reader))
        case .retainedShow:
            .retainedShow(try reader.tenant(bytes), topic: try reader.bytes16(bytes))
        case .retainedClear:
            .retainedClear(try reader.tenant(bytes), topic: try reader.bytes16(bytes))
        case .storedSessions: .storedSessions(try AdminList(bytes, &reader))
        case .connectedSessions: .connectedSessions(try AdminList(bytes, &reader))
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
        case .nodeLeave: .nodeLeave(NodeID(try reader.readUInt64(bytes)))
        case .nodeRemove:
            .nodeRemove(NodeID(try reader.readUInt64(bytes)), isForced: try reader.flag(bytes))
        }
    }
}

extension AdminSessionName {
    func encode(into writer: inout ByteWriter) {
        writer.append(text: tenant.text)
        writer.append(lengthPrefixed16: clientID)
    }

    init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        tenant = try reader.tenant(bytes)
        clientID = try reader.bytes16(bytes)
    }
}

extension AdminConnectionName {
    func encode(into writer: inout ByteWriter) {
        session.encode(into: &writer)
        writer.append(bigEndian: token)
    }

    init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        session = try AdminSessionName(bytes, &reader)
        token = try reader.readUInt64(bytes)
    }
}

extension AdminPublish {
    init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        tenant = try reader.tenant(bytes)
        isSystem = try reader.flag(bytes)
        message = try AdminMessage(bytes, &reader)
    }
}

extension AdminList {
    func encode(into writer: inout ByteWriter) {
        writer.append(text: tenant.text)
        writer.append(lengthPrefixed16: pattern)
        writer.append(presence.rawValue)
        writer.append(bytes32: cursor)
        writer.append(bigEndian: UInt32(clamping: limit))
    }

    init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        tenant = try reader.tenant(bytes)
        pattern = try reader.bytes16(bytes)
        guard let presence = Presence(rawValue: try reader.readUInt8(bytes)) else {
            throw ByteShortage()
        }
        self.presence = presence
        cursor = try reader.bytes32(bytes)
        limit = min(max(Int(try reader.readUInt32(bytes)), 1), NodeRequestLimits.pageMax)
    }
}

extension AdminSubscription {
    func encode(into writer: inout ByteWriter) {
        writer.append(lengthPrefixed16: filter)
        writer.append(options.rawValue)
        writer.append(bigEndian: subscriptionID)
    }

    init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        filter = try reader.bytes16(bytes)
        let raw = try reader.readUInt8(bytes)
        // QoS 3, retain handling 3 and the reserved bits are not allowed.
        guard raw & 3 != 3, raw & 0x30 != 0x30, raw & 0xC0 == 0 else { throw ByteShortage() }
        options = SubscriptionOptions(rawValue: raw)
        subscriptionID = try reader.readUInt32(bytes)
    }
}
