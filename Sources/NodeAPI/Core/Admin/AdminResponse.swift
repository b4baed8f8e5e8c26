import Base
import KV
import MQTT
import Policy

/// The single response to a `NodeRequest`. Like the request, it is a value with a binary encoding.
///
/// ```
///   response:  version u8 (1) | kind u8 | fields
/// ```
package enum AdminResponse: Equatable, Sendable {
    case refused(AdminFailure)
    /// The request succeeded and has no result.
    case done
    case published(AdminPublishOutcome)
    case sessionPage(AdminSessionPage)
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
    case rangeChange(RangeChangeOutcome)
    case verification(VerificationStatus)
}

/// The reason why an admin request failed.
package enum AdminFailure: UInt8, CaseIterable, Sendable, Error, WireValue {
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
    /// The filter is outside the mount point of the session.
    case outsideMountPoint
}

extension AdminResponse {
    /// Whether a publish has succeeded, with or without a receiver.
    package var isPublished: Bool {
        guard case .published(let outcome) = self else { return false }
        if case .refused = outcome { return false }
        return true
    }
}

/// The outcome of a publish made through the admin API.
package enum AdminPublishOutcome: Equatable, Sendable, WireValue {
    /// The message has at least one receiver. With QoS 1 and 2, it is stored for every receiver.
    case delivered
    case noMatchingSubscribers
    /// Subscriptions match, but no receiver has taken the message. From
    /// `ClusterVersion.reportsDroppedPublishes`.
    case dropped
    case refused(ReasonCode)

    private enum Kind: UInt8, WireValue {
        case delivered = 0
        case noMatchingSubscribers = 1
        case refused = 2
        case dropped = 3
    }

    package func write(to wire: inout Wire) {
        switch self {
        case .delivered: wire.put(Kind.delivered)
        case .dropped: wire.put(Kind.dropped)
        case .noMatchingSubscribers: wire.put(Kind.noMatchingSubscribers)
        case .refused(let code): wire.put(Kind.refused, code)
        }
    }

    package static func read(from wire: inout Wire) -> Self {
        switch wire.read() as Kind {
        case .delivered: .delivered
        case .dropped: .dropped
        case .noMatchingSubscribers: .noMatchingSubscribers
        case .refused: .refused(wire.read())
        }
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
    /// The part of those that lies outside the session's mount point.
    package var setAsideMessages: UInt32 = 0
    package var setAsideBytes: UInt64 = 0
    /// The node to which the client is connected.
    package var node: NodeID?
    /// Milliseconds since 1970; 0 if the session is online or the time is not known.
    package var offlineSince: UInt64 = 0
    /// The subscriptions that a search has selected; see `AdminSearch.listsSubscriptions`.
    package var subscriptions: [AdminSubscription] = []
    /// That of a persistent session, or empty. It is not encoded: only workers' pages are.
    package var mountPoint: [UInt8] = []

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
        if wire.has(flags[8], if: setAsideMessages > 0) {
            wire.field(&setAsideMessages)
            wire.field(&setAsideBytes)
        }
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
    package var mountPoint: [UInt8] = []
    package var certificate: CertificateSummary?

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
        guard wire.continues(if: !mountPoint.isEmpty || certificate != nil) else { return }
        wire.bytes16(&mountPoint)
        wire.field(&certificate)
    }
}

extension AdminResponse: WireMessage {
    package static let formatVersion: UInt8 = 1

    /// Never reuse a missing number: an earlier release has given it another meaning.
    private enum Kind: UInt8, WireValue {
        case refused = 1
        case done = 2
        case published = 3
        case sessionPage = 6
        case connection = 8
        case subscriptionPage = 9
        case subscribed = 10
        case snapshot = 11
        case rangeChange = 16
        case data = 64
        case diagnostic = 80
        case backup = 88
        case verification = 94
        case configurationChanged = 100
        case bytes = 110
    }

    /// Returns nil if the bytes are not a valid response in a known format version.
    package static func decode(_ response: [UInt8]) -> AdminResponse? {
        Wire.decode(response) { wire in
            defer { wire.require(wire.unread.isEmpty) }
            return read(from: &wire)
        }
    }

    package func write(to wire: inout Wire) {
        wire.version(Self.formatVersion)
        switch self {
        case .refused(let refusal): wire.put(Kind.refused, refusal)
        case .done: wire.put(Kind.done)
        case .published(let outcome): wire.put(Kind.published, outcome)
        case .sessionPage(let page): wire.put(Kind.sessionPage, page.sessions, Bytes32(page.cursor))
        case .connection(let connection): wire.put(Kind.connection, connection)
        case .subscriptionPage(let page, let hasMore):
            wire.put(Kind.subscriptionPage, page, hasMore)
        case .subscribed(let qos, let isNew): wire.put(Kind.subscribed, qos, isNew)
        case .configurationChanged(let outcome): wire.put(Kind.configurationChanged, outcome)
        case .data(let response): wire.put(Kind.data, response)
        case .diagnostic(let response): wire.put(Kind.diagnostic, response)
        case .backup(let response): wire.put(Kind.backup, response)
        case .bytes(let bytes): wire.put(Kind.bytes, Bytes32(bytes))
        case .snapshot(let snapshot): wire.put(Kind.snapshot, snapshot)
        case .rangeChange(let outcome): wire.put(Kind.rangeChange, outcome)
        case .verification(let status): wire.put(Kind.verification, status)
        }
    }

    package static func read(from wire: inout Wire) -> Self {
        wire.version(formatVersion)
        return switch wire.read() as Kind {
        case .refused: .refused(wire.read())
        case .done: .done
        case .published: .published(wire.read())
        case .sessionPage: .sessionPage(.init(sessions: wire.read(), cursor: wire.bytes32()))
        case .connection: .connection(wire.read())
        case .subscriptionPage: .subscriptionPage(wire.read(), hasMore: wire.read())
        case .subscribed: .subscribed(maximumQoS: wire.read(), isNew: wire.read())
        case .configurationChanged: .configurationChanged(wire.read())
        case .data: .data(wire.read())
        case .diagnostic: .diagnostic(wire.read())
        case .backup: .backup(wire.read())
        case .bytes: .bytes(wire.bytes32())
        case .snapshot: .snapshot(wire.read())
        case .rangeChange: .rangeChange(wire.read())
        case .verification: .verification(wire.read())
        }
    }
}
