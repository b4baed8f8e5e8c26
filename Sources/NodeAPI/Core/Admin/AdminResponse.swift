import Base
import KV
import MQTT
import Policy

/// The single response to an admin request. Like the request, it is a value with a binary encoding.
///
/// ```
///   response:  version u8 (1) | kind u8 | fields
/// ```
package enum AdminResponse: Equatable, Sendable {
    case refused(AdminFailure)
    /// The request succeeded and has no result.
    case done
    case published(AdminPublishOutcome)
    case retainedPage(AdminRetainedPage)
    case message(AdminMessage, expiresAt: UInt64)
    case sessionPage(AdminSessionPage)
    case session(AdminSession)
    case connection(AdminConnection)
    case subscriptionPage([AdminSubscription], hasMore: Bool)
    /// A subscription was created, or updated if it already existed.
    case subscribed(maximumQoS: QoS, isNew: Bool)
    case configurationChanged(StoredOutcome)
    case data(DataResponse)
    case diagnostic(DiagnosticResponse)
    case backup(BackupResponse)
    /// The response to a `ConnectorRequest`, which only its sender decodes.
    case bytes([UInt8])
    case snapshot(MetricsSnapshot)
    case health(WorkerHealth)
    case nodes([AdminNode])
    case ranges([AdminRange])
    case recovery(RecoveryResponse)
    case rangeChange(RangeChangeOutcome)
    case verification(VerificationStatus)
    case balancer(AdminBalancerStatus)
    case versions(AdminVersions)
    case replicaCounts(AdminReplicaCounts)
    case zones([AdminZone])
}

/// The reason why an admin request failed.
package enum AdminFailure: UInt8, CaseIterable, Sendable, Error {
    /// The bytes are not a valid request in a format version that this node knows.
    case malformed = 1
    /// The session, message or subscription does not exist.
    case notFound
    /// The session's connection is no longer at the given address.
    case moved
    /// The limit on pending requests has been reached.
    case busy
    /// The responsible range could not be reached. The request had no effect.
    case unavailable
    /// The request was started, but its outcome is not known.
    case unknown
    /// The node is stopping.
    case stopped
    /// The tenant is not configured, and unconfigured tenants are not served.
    case tenantUnknown
    case topicInvalid
    case filterInvalid
    case propertyInvalid
    case payloadFormatInvalid
    case qosNotSupported
    case retainNotSupported
    case wildcardsNotSupported
    case sharesNotSupported
    case subscriptionIDsNotSupported
    case quotaExceeded
    case tooLarge
    /// The node's loops are not running yet.
    case starting
    /// A membership change was rejected because the node is alive, is dead, or is the last one
    /// (respectively).
    case nodeAlive
    case nodeDead
    case nodeLast
    /// A range has no quorum without the dead node.
    case nodeNeeded
    /// The node already belongs to a cluster, or is bootstrapping one with other nodes.
    case clusterExists
    /// Specific quotas: a session's subscriptions, a shared group's members, and the nodes' disk or
    /// memory (respectively).
    case sessionFiltersFull
    case groupFull
    case storageFull
    /// A standalone node with `storage: memory` has no `system` range to hold cluster settings.
    case memoryStorage
}

/// The outcome of a publish made through the admin API.
package enum AdminPublishOutcome: Equatable, Sendable, WireValue {
    /// The message has at least one receiver. With QoS 1 and 2, it is stored for every receiver.
    case delivered
    case noMatchingSubscribers
    case refused(ReasonCode)

    private enum Kind: UInt8, WireValue { case delivered, noMatchingSubscribers, refused }

    package func write(to wire: inout Wire) {
        switch self {
        case .delivered: wire.put(Kind.delivered)
        case .noMatchingSubscribers: wire.put(Kind.noMatchingSubscribers)
        case .refused(let code): wire.put(Kind.refused, code)
        }
    }

    package static func read(from wire: inout Wire) -> Self {
        switch wire.read() as Kind {
        case .delivered: .delivered
        case .noMatchingSubscribers: .noMatchingSubscribers
        case .refused: .refused(wire.read())
        }
    }
}

/// A page of retained topics.
package struct AdminRetainedPage: Equatable, Sendable, WireRecord {
    /// One retained message, without its payload.
    package struct Item: Equatable, Sendable {
        package var topic: [UInt8]
        /// The size of the whole record in bytes.
        package var byteCount: UInt32
        /// Milliseconds since 1970; 0 for never.
        package var expiresAt: UInt64

        package init(topic: [UInt8], byteCount: UInt32, expiresAt: UInt64) {
            self.topic = topic
            self.byteCount = byteCount
            self.expiresAt = expiresAt
        }
    }

    package var items: [Item]
    /// The cursor for the next page; empty if this is the last page.
    package var cursor: [UInt8]

    package init(items: [Item] = [], cursor: [UInt8] = []) {
        self.items = items
        self.cursor = cursor
    }

    package static var blank: Self { Self() }

    package mutating func code(_ wire: inout Wire) {
        wire.list(&items, .u32, blank: Item(topic: [], byteCount: 0, expiresAt: 0)) { wire, item in
            wire.bytes16(&item.topic)
            wire.field(&item.byteCount)
            wire.field(&item.expiresAt)
        }
        wire.bytes32(&cursor)
    }
}

/// A page of sessions.
package struct AdminSessionPage: Equatable, Sendable {
    package var sessions: [AdminSession]
    /// The cursor for the next page; empty if this is the last page from this worker or from the
    /// ranges.
    package var cursor: [UInt8]

    package init(sessions: [AdminSession] = [], cursor: [UInt8] = []) {
        self.sessions = sessions
        self.cursor = cursor
    }
}

/// A session as recorded in the inbox ranges.
package struct AdminSession: Equatable, Sendable, WireRecord {
    /// The worker that has the session's connection, and the connection's token.
    package struct Owner: Equatable, Sendable {
        package var address: WorkerAddress
        package var token: UInt64

        package init(address: WorkerAddress, token: UInt64) {
            self.address = address
            self.token = token
        }
    }

    package var clientID: [UInt8]
    package var user: [UInt8] = []
    package var isStored = false
    package var isOnline = false
    /// Set only in the response to a request for a single session.
    package var owner: Owner?
    package var expirySeconds: UInt32 = 0
    /// Milliseconds since 1970; 0 if the session is online or never expires.
    package var expiresAt: UInt64 = 0
    package var hasWill = false
    package var subscriptionCount: UInt32 = 0
    package var queuedMessages: UInt32 = 0
    package var queuedBytes: UInt64 = 0
    /// The node to which the client is connected.
    package var node: NodeID?
    /// Milliseconds since 1970; 0 if the session is online or the time is not known.
    package var offlineSince: UInt64 = 0
    /// The subscriptions that a search has selected; see `AdminSearch.listsSubscriptions`.
    package var subscriptions: [AdminSubscription] = []

    package init(clientID: [UInt8]) { self.clientID = clientID }

    package static var blank: Self { Self(clientID: []) }

    package mutating func code(_ wire: inout Wire) {
        wire.bytes16(&clientID)
        wire.bytes16(&user)
        let flags = wire.flags()
        wire.flag(&isStored, flags[1])
        wire.flag(&isOnline, flags[2])
        wire.flag(&hasWill, flags[4])
        wire.optional(&owner, blank: Owner(address: .blank, token: 0)) { wire, owner in
            wire.field(&owner.address)
            wire.field(&owner.token)
        }
        wire.field(&expirySeconds)
        wire.field(&expiresAt)
        wire.field(&subscriptionCount)
        wire.field(&queuedMessages)
        wire.field(&queuedBytes)
        wire.field(&node)
        wire.field(&offlineSince)
        wire.field(&subscriptions)
    }
}

/// A connection as seen by its worker.
package struct AdminConnection: Equatable, Sendable, WireRecord {
    package var peer = ""
    /// Name of the listener.
    package var listener = ""
    package var version = ProtocolVersion.v5
    package var isWebSocket = false
    /// Seconds; 0 for none.
    package var keepAlive: UInt16 = 0
    /// Milliseconds since 1970.
    package var connectedAt: UInt64 = 0
    /// The number of messages sent to the client that it has not acknowledged.
    package var inFlight: UInt32 = 0
    /// The number of queued messages of a transient session.
    package var queuedMessages: UInt32 = 0
    package var subscriptionCount: UInt32 = 0
    package var receiveMaximum: UInt16 = 0

    package init() {}

    package static var blank: Self { Self() }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&peer)
        wire.field(&listener)
        wire.field(&version)
        wire.field(&isWebSocket)
        wire.field(&keepAlive)
        wire.field(&connectedAt)
        wire.field(&inFlight)
        wire.field(&queuedMessages)
        wire.field(&subscriptionCount)
        wire.field(&receiveMaximum)
    }
}

extension AdminResponse {
    package static let formatVersion: UInt8 = 1

    private enum Kind: UInt8 {
        case data = 64
        case diagnostic = 80
        case backup = 88
        case versions = 90
        case verification = 94
        case refused = 1, done, published, retainedPage, message, sessionPage, session, connection
        case subscriptionPage, subscribed, snapshot, health, nodes, ranges, recovery
        case rangeChange, balancer, replicaCounts, zones
        case configurationChanged = 100
        case bytes = 110
    }

    private var kind: Kind {
        switch self {
        case .refused: .refused
        case .done: .done
        case .published: .published
        case .retainedPage: .retainedPage
        case .message: .message
        case .sessionPage: .sessionPage
        case .session: .session
        case .data: .data
        case .diagnostic: .diagnostic
        case .backup: .backup
        case .bytes: .bytes
        case .connection: .connection
        case .subscriptionPage: .subscriptionPage
        case .subscribed: .subscribed
        case .recovery: .recovery
        case .configurationChanged: .configurationChanged
        case .snapshot: .snapshot
        case .health: .health
        case .ranges: .ranges
        case .nodes: .nodes
        case .rangeChange: .rangeChange
        case .verification: .verification
        case .balancer: .balancer
        case .versions: .versions
        case .replicaCounts: .replicaCounts
        case .zones: .zones
        }
    }

    package var encoded: [UInt8] {
        var writer = ByteWriter(capacity: 256)
        writer.append(Self.formatVersion)
        writer.append(kind.rawValue)
        switch self {
        case .refused(let refusal): writer.append(refusal.rawValue)
        case .done: break
        case .published(let outcome): outcome.encode(into: &writer)
        case .retainedPage(let page): page.encode(into: &writer)
        case .message(let message, let expiresAt):
            message.encode(into: &writer)
            writer.append(bigEndian: expiresAt)
        case .sessionPage(let page):
            writer.append(list: page.sessions) { $1.encode(into: &$0) }
            writer.append(bytes32: page.cursor)
        case .data(let response): response.encode(into: &writer)
        case .diagnostic(let response): response.encode(into: &writer)
        case .backup(let response): response.encode(into: &writer)
        case .bytes(let bytes): writer.append(bytes32: bytes)
        case .session(let session): session.encode(into: &writer)
        case .connection(let connection): connection.encode(into: &writer)
        case .subscriptionPage(let subscriptions, let hasMore):
            writer.append(list: subscriptions) { $1.encode(into: &$0) }
            writer.append(flag: hasMore)
        case .subscribed(let qos, let isNew):
            writer.append(qos.rawValue)
            writer.append(flag: isNew)
        case .recovery(let response): response.encode(into: &writer)
        case .configurationChanged(let outcome): outcome.encode(into: &writer)
        case .rangeChange(let outcome): outcome.encode(into: &writer)
        case .verification(let status): status.encode(into: &writer)
        case .balancer(let status): status.encode(into: &writer)
        case .versions(let versions): versions.encode(into: &writer)
        case .replicaCounts(let counts): counts.encode(into: &writer)
        case .zones(let zones): writer.append(list: zones) { $1.encode(into: &$0) }
        case .snapshot(let snapshot): snapshot.encode(into: &writer)
        case .health(let health): health.encode(into: &writer)
        case .ranges(let ranges): writer.append(list: ranges) { $1.encode(into: &$0) }
        case .nodes(let nodes): writer.append(list: nodes) { $1.encode(into: &$0) }
        }
        return writer.array
    }

    /// Returns nil if the bytes are not a valid response in a known format version.
    package static func decode(_ response: [UInt8]) -> AdminResponse? {
        response.withRawSpan { bytes in
            var reader = ByteReader(bytes)
            do throws(ByteShortage) {
                guard try reader.readUInt8(bytes) == formatVersion,
                    let kind = Kind(rawValue: try reader.readUInt8(bytes))
                else { return nil }
                let response = try decode(kind, bytes, &reader)
                return reader.isAtEnd ? response : nil
            } catch {
                return nil
            }
        }
    }

    private static func decode(
        _ kind: Kind, _ bytes: RawSpan, _ reader: inout ByteReader
    ) throws(ByteShortage) -> AdminResponse {
        switch kind {
        case .refused:
            let refusal: AdminFailure = try reader.code(bytes)
            return .refused(refusal)
        case .done: return .done
        case .published: return .published(try AdminPublishOutcome(bytes, &reader))
        case .retainedPage: return .retainedPage(try AdminRetainedPage(bytes, &reader))
        case .message:
            return .message(
                try AdminMessage(bytes, &reader), expiresAt: try reader.readUInt64(bytes))
        case .sessionPage:
            let sessions = try reader.list(bytes, of: AdminSession.init)
            return .sessionPage(
                AdminSessionPage(sessions: sessions, cursor: try reader.bytes32(bytes)))
        case .data: return .data(try DataResponse(bytes, &reader))
        case .diagnostic: return .diagnostic(try DiagnosticResponse(bytes, &reader))
        case .backup: return .backup(try BackupResponse(bytes, &reader))
        case .bytes: return .bytes(try reader.bytes32(bytes))
        case .session: return .session(try AdminSession(bytes, &reader))
        case .connection: return .connection(try AdminConnection(bytes, &reader))
        case .subscriptionPage:
            let items = try reader.list(bytes, of: AdminSubscription.init)
            return .subscriptionPage(items, hasMore: try reader.flag(bytes))
        case .subscribed:
            return .subscribed(maximumQoS: try reader.qos(bytes), isNew: try reader.flag(bytes))
        case .recovery: return .recovery(try RecoveryResponse(bytes, &reader))
        case .configurationChanged: return .configurationChanged(try StoredOutcome(bytes, &reader))
        case .rangeChange: return .rangeChange(try RangeChangeOutcome(bytes, &reader))
        case .verification: return .verification(try VerificationStatus(bytes, &reader))
        case .balancer: return .balancer(try AdminBalancerStatus(bytes, &reader))
        case .versions: return .versions(try AdminVersions(bytes, &reader))
        case .zones: return .zones(try reader.list(bytes, of: AdminZone.init))
        case .replicaCounts: return .replicaCounts(try AdminReplicaCounts(bytes, &reader))
        case .snapshot: return .snapshot(try MetricsSnapshot(bytes, &reader))
        case .health: return .health(try WorkerHealth(bytes, &reader))
        case .ranges: return .ranges(try reader.list(bytes, of: AdminRange.init))
        case .nodes:
            return .nodes(try reader.list(bytes, of: AdminNode.init))
        }
    }
}
