import Base

/// The types of events that are sent to MQTT topics and webhooks. The raw value is the name in
/// topics, JSON and options.
package enum PlatformEventType: String, CaseIterable, Sendable {
    case connected
    case disconnected
    case subscribed
    case unsubscribed
    case sessionExpired
    case messageDropped

    /// The bit of this type in a set of types.
    var bit: UInt64 {
        switch self {
        case .connected: 1
        case .disconnected: 2
        case .subscribed: 4
        case .unsubscribed: 8
        case .sessionExpired: 16
        case .messageDropped: 32
        }
    }
}

/// An event for the applications that use the broker, as documented in
/// Docs/Reference/EVENT-TYPES.md.
///
/// An `Event` describes the broker's work to its operator and may be folded into a summary. A
/// platform event has a small, stable schema, and only drops are aggregated.
package struct PlatformEvent: Equatable, Sendable {
    /// The values of a connection that has received CONNACK.
    package struct Connection: Equatable, Sendable {
        var protocolVersion: Int
        var keepAlive: Int
        var cleanStart: Bool
        var sessionPresent: Bool
        package var certificate: CertificateSummary?

        package init(protocolVersion: Int, keepAlive: Int, cleanStart: Bool, sessionPresent: Bool) {
            self.protocolVersion = protocolVersion
            self.keepAlive = keepAlive
            self.cleanStart = cleanStart
            self.sessionPresent = sessionPresent
        }
    }

    /// A topic filter, with the granted QoS if it was subscribed to.
    package struct Filter: Equatable, Sendable {
        var text: String
        var qos: Int?

        package init(_ text: String, qos: Int?) {
            self.text = text
            self.qos = qos
        }

        /// The bytes of the filters of one event. Escaping can make their JSON six times as long.
        private static let groupBytesMax = 65_536
        private static let punctuationBytes = 24

        fileprivate static func groups(_ filters: [Filter]) -> [[Filter]] {
            var groups: [[Filter]] = [[]]
            var bytes = 0
            for filter in filters {
                let size = filter.text.utf8.count + punctuationBytes
                if bytes > 0, bytes + size > groupBytesMax {
                    groups.append([])
                    bytes = 0
                }
                groups[groups.count - 1].append(filter)
                bytes += size
            }
            return groups
        }

        var json: JSONObjectWriter {
            var object = JSONObjectWriter()
            object.add("filter", text)
            object.add("qos", number: qos)
            return object
        }
    }

    /// What happened.
    package enum Detail: Equatable, Sendable {
        case connected(Connection)
        case disconnected(reason: String, detail: String?)
        case subscribed([Filter])
        case unsubscribed([Filter])
        case sessionExpired
        case messageDropped(DroppedMessages)
    }

    /// Wall-clock time in milliseconds since 1970.
    package var milliseconds: UInt64
    package var tenant: TenantName
    package var subject: EventSubject
    package var detail: Detail
    /// The owner epoch of the connection, which is higher for each later connection of a client ID.
    package var connection: UInt64?
    /// Whether the event is published on the tenant's event topics.
    package var isForTopics = false

    package init(milliseconds: UInt64, tenant: TenantName, subject: EventSubject, detail: Detail) {
        self.milliseconds = milliseconds
        self.tenant = tenant
        self.subject = subject
        self.detail = detail
    }

    package var type: PlatformEventType {
        switch detail {
        case .connected: .connected
        case .disconnected: .disconnected
        case .subscribed: .subscribed
        case .unsubscribed: .unsubscribed
        case .sessionExpired: .sessionExpired
        case .messageDropped: .messageDropped
        }
    }

    /// The dropped messages of a `messageDropped` event. Setting nil changes nothing.
    package var drop: DroppedMessages? {
        get { if case .messageDropped(let drop) = detail { drop } else { nil } }
        set { if let newValue { detail = .messageDropped(newValue) } }
    }

    /// The event, or several with a part of its filters each if it has very many.
    var parts: [PlatformEvent] {
        let details: [Detail]
        switch detail {
        case .subscribed(let filters): details = Filter.groups(filters).map { .subscribed($0) }
        case .unsubscribed(let filters): details = Filter.groups(filters).map { .unsubscribed($0) }
        case .connected, .disconnected, .sessionExpired, .messageDropped: return [self]
        }
        return details.map {
            var part = self
            part.detail = $0
            return part
        }
    }

    /// The event as one JSON object.
    package func json(id: String, node: NodeID) -> [UInt8] {
        var object = JSONObjectWriter()
        object.add("id", id)
        object.add("type", type.rawValue)
        object.add("time", number: milliseconds)
        object.add("node", String(node.rawValue))
        object.add("tenant", tenant.text)
        object.add("clientID", subject.clientID)
        object.add("user", CredentialMask.apply(to: subject.user))
        if !subject.peer.isEmpty { object.add("address", subject.peer) }
        if !subject.listener.isEmpty { object.add("listener", subject.listener) }
        object.add("connection", number: connection)
        addDetail(to: &object)
        return object.bytes
    }

    private func addDetail(to object: inout JSONObjectWriter) {
        switch detail {
        case .connected(let values):
            object.add("protocolVersion", number: values.protocolVersion)
            object.add("keepAlive", number: values.keepAlive)
            object.add("cleanStart", flag: values.cleanStart)
            object.add("sessionPresent", flag: values.sessionPresent)
            if let certificate = values.certificate {
                object.add("certificate", object: certificate.json)
            }
        case .disconnected(let reason, let detail):
            object.add("reason", reason)
            object.add("detail", detail.map(CredentialMask.apply(to:)))
        case .subscribed(let filters), .unsubscribed(let filters):
            object.add("filters", objects: filters.map(\.json))
        case .sessionExpired: break
        case .messageDropped(let drop):
            object.add("reason", drop.reason.name)
            object.add("count", number: drop.count)
            if !subject.clientID.isEmpty {
                object.add("role", drop.isOfSubscriber ? "subscriber" : "publisher")
            }
            object.add("topic", drop.topic)
        }
    }
}

extension PlatformEvent.Detail {
    /// Describes the end of an established connection, given the event that the log gets.
    package init(closedBy event: Event, cause: EventCause?) {
        let isLost = event == .disconnect(.byClient(withoutDisconnect: true))
        let name = cause?.disconnectName ?? event.kind.name
        self = .disconnected(
            reason: isLost ? "CONNECTION_LOST" : name,
            detail: (cause ?? event.standardCause)?.text ?? event.firstText)
    }
}

/// A platform event with its ID, ready to be sent.
package struct EncodedPlatformEvent: Equatable, Sendable {
    package let type: PlatformEventType
    package let tenant: TenantName
    package let clientID: String
    package let json: [UInt8]

    package init(_ event: PlatformEvent, id: String, node: NodeID) {
        type = event.type
        tenant = event.tenant
        clientID = event.subject.clientID
        json = event.json(id: id, node: node)
    }

    /// An event for webhooks only, which are not ordered by client.
    package init(_ type: PlatformEventType, tenant: TenantName, json: [UInt8]) {
        self.type = type
        self.tenant = tenant
        clientID = ""
        self.json = json
    }

    /// The approximate memory that the event takes in a queue.
    package var byteCount: Int { json.count + clientID.utf8.count + 128 }
}
