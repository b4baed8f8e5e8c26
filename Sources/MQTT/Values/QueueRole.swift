/// What a record of the inbox store is for. The role follows from the record's client ID.
///
/// ```
///   client        any ID that does not begin with a zero byte
///   tenantSink    \0$sink/...*
///   sink          \0$sink/...
///   stream        \0$stream/...
///   delayed       \0\0delayed-...
///   apiPublisher  \0\0...
///   group         \0...            in practice \0$share/NAME/FILTER and \0$oshare/NAME/FILTER
/// ```
/// The first row that matches decides. No client can claim another role, because a client ID cannot
/// contain a zero byte [MQTT-1.5.4-2].
///
/// Each decision that depends on the role is a property with a full switch, so a new role does not
/// compile until all are made. Replicas use them to apply their logs: changing a prefix or an
/// existing answer needs a cluster version. The type is in this module because both the route store
/// and the inbox store need it.
@usableFromInline
package enum QueueRole: CaseIterable, Sendable {
    /// The session of an MQTT client.
    case client
    /// The queue of a shared group.
    case group
    /// A partition of a sink, or its dead letters.
    case sink
    /// One tenant's queue or dead letters in a sink for all tenants.
    case tenantSink
    /// A partition of a stream.
    case stream
    /// A shard of a tenant's delayed messages.
    case delayed
    /// The outbox of a publisher without a session.
    case apiPublisher

    /// A client's ID costs one inline test of its first byte.
    @inlinable @inline(__always)
    package init(_ clientID: some BidirectionalCollection<UInt8>) {
        self = clientID.first == 0 ? Self.role(ofGenerated: clientID) : .client
    }

    @inlinable @inline(never)
    static func role(ofGenerated id: some BidirectionalCollection<UInt8>) -> QueueRole {
        if id.starts(with: Self.sink.prefix) { return id.last == tenantMark ? .tenantSink : .sink }
        if id.starts(with: Self.stream.prefix) { return .stream }
        if id.starts(with: Self.delayed.prefix) { return .delayed }
        return id.starts(with: Self.apiPublisher.prefix) ? .apiPublisher : .group
    }

    /// The asterisk that ends the ID of a `tenantSink`.
    @inlinable static var tenantMark: UInt8 { 0x2A }

    /// Points into a literal, so that a comparison needs no lazy global and no reference count.
    // Not inlined: in another module, Swift 6.2 cuts a string literal off at its first zero byte.
    @usableFromInline @inline(never)
    var prefix: UnsafeBufferPointer<UInt8> {
        let text: StaticString =
            switch self {
            case .client: ""
            case .group: "\0"
            case .sink, .tenantSink: "\0$sink/"
            case .stream: "\0$stream/"
            case .delayed: "\0\0delayed-"
            case .apiPublisher: "\0\0"
            }
        return UnsafeBufferPointer(start: text.utf8Start, count: text.utf8CodeUnitCount)
    }

    /// Returns the ID with this role and `name`.
    package func clientID(_ name: some Sequence<UInt8>) -> [UInt8] {
        var id = [UInt8](prefix)
        id.append(contentsOf: name)
        if self == .tenantSink { id.append(Self.tenantMark) }
        return id
    }

    /// Returns a client ID as operators see it, without leading zero bytes.
    package static func displayName<ID: Collection<UInt8>>(of clientID: ID) -> ID.SubSequence {
        clientID.drop { $0 == 0 }
    }

    /// The name of a client or queue in records, which its tenant may read. A tenant must not learn
    /// the name of a sink for all tenants.
    package static func recordedName(of clientID: some BidirectionalCollection<UInt8>) -> String {
        guard !QueueRole(clientID).livesWithTenant else { return "platform" }
        return String(decoding: displayName(of: clientID), as: UTF8.self)
    }

    // MARK: Identity

    /// Whether the ID is one that an MQTT client chose. Apus generates all other IDs.
    @inlinable package var isClient: Bool {
        switch self {
        case .client: true
        case .group, .sink, .tenantSink, .stream, .delayed, .apiPublisher: false
        }
    }

    /// Whether the record's will rows hold wills.
    @inlinable package var hasWills: Bool {
        switch self {
        case .client: true
        case .group, .sink, .tenantSink, .stream, .delayed, .apiPublisher: false
        }
    }

    /// Whether the record's will rows and outbox hold delayed messages.
    @inlinable package var holdsDelayedMessages: Bool {
        switch self {
        case .delayed: true
        case .client, .group, .sink, .tenantSink, .stream, .apiPublisher: false
        }
    }

    /// Whether the record stores its messages in a log, whose key is named in the ID.
    @inlinable package var hasLog: Bool {
        switch self {
        case .stream: true
        case .client, .group, .sink, .tenantSink, .delayed, .apiPublisher: false
        }
    }

    /// Whether the ID, up to its last slash, names the definition that owns the record.
    @inlinable package var hasOrigin: Bool {
        switch self {
        case .sink, .tenantSink, .stream: true
        case .client, .group, .delayed, .apiPublisher: false
        }
    }

    // MARK: Commands

    /// Whether a reader inside Apus may attach, from `ClusterVersion.isolation` on.
    @inlinable package var acceptsConnectorAttach: Bool {
        switch self {
        case .sink, .tenantSink, .stream: true
        case .client, .group, .delayed, .apiPublisher: false
        }
    }

    /// Whether a command to join a group is applied. No node sends one for a sink or a stream, but
    /// refusing it would change how a log is applied, and so needs a cluster version.
    @inlinable package var acceptsGroupJoin: Bool {
        switch self {
        case .group, .sink, .stream: true
        case .client, .tenantSink, .delayed, .apiPublisher: false
        }
    }

    /// Whether a message may enter the record's outbox without a connection.
    @inlinable package var acceptsOutboxPublish: Bool {
        switch self {
        case .delayed, .apiPublisher: true
        case .client, .group, .sink, .tenantSink, .stream: false
        }
    }

    /// Whether the tenant's first message creates the queue, and the tenant's purge ends it. No
    /// definition names such a queue, and its reader fetches messages without attaching.
    @inlinable package var livesWithTenant: Bool {
        switch self {
        case .tenantSink: true
        case .client, .group, .sink, .stream, .delayed, .apiPublisher: false
        }
    }

    /// Whether the control plane may send the record raw inbox commands and queries.
    @inlinable package var acceptsConnectorRequests: Bool {
        switch self {
        case .group, .sink, .tenantSink, .stream, .delayed, .apiPublisher: true
        case .client: false
        }
    }

    // MARK: Routing

    /// Whether the queue takes only its share of the topics that match its routes.
    @inlinable package var isPartitioned: Bool {
        switch self {
        case .sink, .tenantSink, .stream: true
        case .client, .group, .delayed, .apiPublisher: false
        }
    }

    /// Whether the queue's messages are divided among the members of a shared group.
    @inlinable package var hasMembers: Bool {
        switch self {
        case .group: true
        case .client, .sink, .tenantSink, .stream, .delayed, .apiPublisher: false
        }
    }

    /// Whether a shared subscription of the record makes it a member of the group. Otherwise the
    /// route only marks the group as declared.
    @inlinable package var joinsGroups: Bool {
        switch self {
        case .client: true
        case .group, .sink, .tenantSink, .stream, .delayed, .apiPublisher: false
        }
    }

    /// Whether the queue stores every message, whatever the QoS of its route is.
    @inlinable package var storesEveryQoS: Bool {
        switch self {
        case .sink, .tenantSink, .stream: true
        case .client, .group, .delayed, .apiPublisher: false
        }
    }

    /// Whether a message with this publisher is a replay, which needs access to its stream.
    @inlinable package var publishesReplays: Bool {
        switch self {
        case .stream: true
        case .client, .group, .sink, .tenantSink, .delayed, .apiPublisher: false
        }
    }

    // MARK: Full queues

    /// Whether the queue keeps the limits of its definition. Tenant settings neither replace them
    /// nor let the queue outgrow them.
    @inlinable package var hasOwnLimits: Bool {
        switch self {
        case .sink, .tenantSink, .stream: true
        case .client, .group, .delayed, .apiPublisher: false
        }
    }

    /// Whether publishers wait only while the queue is full, and not for its reader's progress.
    @inlinable package var delaysOnlyWhenFull: Bool {
        switch self {
        case .sink, .tenantSink, .stream: true
        case .client, .group, .delayed, .apiPublisher: false
        }
    }

    /// Whether the queue is never isolated from its publishers, whatever its tenant's policy is.
    @inlinable package var isAlwaysEssential: Bool {
        switch self {
        case .sink, .tenantSink, .stream: true
        case .client, .group, .delayed, .apiPublisher: false
        }
    }

    /// Whether Apus itself reads the queue. Such a reader is never disconnected for being slow, and
    /// raises no session events.
    @inlinable package var hasInternalReader: Bool {
        switch self {
        case .sink, .tenantSink, .stream: true
        case .client, .group, .delayed, .apiPublisher: false
        }
    }

    // MARK: Administration

    /// Whether operations on sessions must skip the record, although it is stored as a persistent
    /// session. They do not list, expire, change or delete it.
    @inlinable package var isHiddenFromSessions: Bool {
        switch self {
        case .sink, .tenantSink, .stream: true
        case .client, .group, .delayed, .apiPublisher: false
        }
    }

    /// Whether the record adds to its tenant's count while it is stored as a persistent session.
    @inlinable package var countsAsStoredSession: Bool {
        switch self {
        case .client, .group, .sink, .delayed, .apiPublisher: true
        case .tenantSink, .stream: false
        }
    }
}
