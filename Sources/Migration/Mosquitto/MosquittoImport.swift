import Backups
import Base
import Inbox
import MQTT
import Policy
import Queues

/// Turns the contents of a mosquitto.db into Apus's data, and counts what it leaves out.
struct MosquittoImport {
    /// The longest client ID or topic filter that Apus can be configured to accept.
    static let nameBytesMax = 65_000

    private let database: MosquittoDatabase
    private(set) var data: ImportedData
    private(set) var contents = Backup.Contents()
    private(set) var bridgedMessages = 0
    /// The numbers of the shared bodies, by the indexes of their messages.
    private var bodies: [Int: Int] = [:]
    private var rights: MosquittoRights
    /// What is left out, but mosquitto would not have delivered either.
    private(set) var notes = Findings()
    private(set) var losses = Findings()

    init(_ database: MosquittoDatabase, _ rights: MosquittoRights, now: WallTime) {
        self.database = database
        self.rights = rights
        data = ImportedData(at: now)
        if database.orphans > 0 {
            notes.add(
                "records left out because their message or client is missing: \(database.orphans)")
        }
        for message in database.messages
        where message.references == 0 && !ReservedTopics.contains(message.topic) {
            count(
                "messages left out because nothing refers to them (they were for clean sessions, "
                    + "or the file is incomplete)", message.topic)
        }
    }

    /// With `checksSource`, mosquitto withholds a retained message whose publisher has lost the
    /// permission for it. `bridges` are the client IDs of its bridges.
    mutating func addRetained(checksSource: Bool, bridges: Set<[UInt8]>) {
        let remedy = " (check_retain_source false keeps them)"
        for index in database.retained {
            let message = database.messages[index]
            let isChecked =
                checksSource && !message.clientID.isEmpty && !bridges.contains(message.clientID)
            let isAllowed = isChecked ? rights.mayPublish(message) : true
            if hasPassed(message.expiresAt) {
                count("expired retained messages left out", message.topic)
            } else if ReservedTopics.contains(message.topic) || !message.hasPayload {
                count("empty or reserved retained topics left out", message.topic)
            } else if isAllowed == nil {
                lose(
                    "retained messages whose publisher's rules are unknown" + remedy, message.topic)
            } else if isAllowed == false {
                count(
                    "retained messages left out because the rules deny their publisher" + remedy,
                    message.topic)
            } else {
                data.retained.append((message.topic, message.record, message.expiresAt))
                contents.retainedMessages += 1
            }
        }
    }

    mutating func addSession(
        of client: MosquittoDatabase.Client, owner: [UInt8], _ limits: MosquittoLimits
    ) {
        guard client.expirySeconds > 0, !hasPassed(client.expiresAt) else {
            return count("expired sessions left out", client.id)
        }
        guard client.id.count <= Self.nameBytesMax else {
            return lose("sessions whose client IDs are too long", client.id)
        }
        var session = ImportedSession(Self.name(client.id), limits: limits.queue)
        session.user = owner
        session.expirySeconds = min(client.expirySeconds, limits.expirySecondsMax)
        if session.expirySeconds != .max { session.expiresAt = client.expiresAt }
        session.subscriptions = client.subscriptions.filter {
            let isValid = $0.filter.count <= Self.nameBytesMax && TopicFilter.isValid($0.filter)
            if !isValid { lose("subscriptions with invalid filters", $0.filter) }
            return isValid
        }
        session.entries = client.outbound.compactMap { entry(for: $0) }
        checkRights(of: client, session.subscriptions)
        addUnreleased(of: client, to: &session)
        for _ in 0..<session.renumberedCount {
            count("QoS 2 messages in flight that may arrive twice", client.id)
        }
        data.sessions.append(session)
        contents.sessions += 1
        contents.subscriptions += session.subscriptions.count
        contents.queuedMessages += session.entries.count { $0.record != nil }
    }

    /// What the new rules deny is imported all the same, so that the operator can still add rules.
    private mutating func checkRights(
        of client: MosquittoDatabase.Client, _ subscriptions: [StoredSubscription]
    ) {
        for filter in subscriptions.map(\.filter) where rights.loses(filter: filter, of: client) {
            lose("subscriptions that the new rules deny", client.id + ": ".utf8 + filter)
        }
        for delivery in client.outbound where !delivery.wasReceived {
            let message = database.messages[delivery.message]
            guard !hasPassed(message.expiresAt), rights.loses(topic: message.topic, of: client)
            else { continue }
            lose("queued messages that the new rules deny", client.id + ": ".utf8 + message.topic)
        }
    }

    /// `client` is the bridge's local session, which has the messages that it has yet to send.
    mutating func addBridge(
        _ definition: ConnectorDefinition, number: UInt64, _ client: MosquittoDatabase.Client?
    ) {
        var record = definition.record(number: number)
        // A trial node would take the bridge's remote session from a running mosquitto.
        record.isPausedByRestore = true
        var queues = record.queues.map {
            var queue = ImportedSession(Self.name($0.clientID), limits: definition.queueLimits)
            queue.subscriptions = definition.subscriptions
            return queue
        }
        let filters = definition.subscriptions.map(\.filter)
        for delivery in client?.outbound ?? [] where !delivery.wasReceived {
            let topic = database.messages[delivery.message].topic
            let isBridged = filters.contains { filter in
                topic.withUnsafeBytes { topic in
                    filter.withUnsafeBytes { TopicMatch.matches(filter: $0, topic: topic) }
                }
            }
            if !isBridged { lose("messages whose bridge lacks their topic", topic) }
            guard isBridged, var entry = entry(for: delivery) else { continue }
            entry.qos = 1
            entry.packetID = nil
            queues[record.partition(of: topic)].entries.append(entry)
            bridgedMessages += 1
        }
        for delivery in client?.inbound ?? [] {
            lose(
                "unfinished QoS 2 messages from remote brokers",
                database.messages[delivery.message].topic)
        }
        data.connectors.append(record)
        data.sessions += queues
    }

    /// mosquitto publishes a QoS 2 message only at PUBREL, and Apus does so before PUBREC.
    private mutating func addUnreleased(
        of client: MosquittoDatabase.Client, to session: inout ImportedSession
    ) {
        var packetIDs: Set<UInt16> = []
        for delivery in client.inbound where packetIDs.insert(delivery.packetID).inserted {
            let message = database.messages[delivery.message]
            guard session.unreleased.count < InboxLimits.outboxEntriesMax, delivery.qos == 2,
                delivery.packetID != 0, !ReservedTopics.contains(message.topic)
            else {
                lose("unfinished QoS 2 publishes", message.topic)
                continue
            }
            session.unreleased.append((delivery.packetID, message.record))
        }
    }

    private mutating func entry(for delivery: MosquittoDatabase.Delivery) -> ImportedSession.Entry?
    {
        let message = database.messages[delivery.message]
        // A QoS 2 message that was sent must not expire [MQTT-4.3.3-7].
        if hasPassed(message.expiresAt), !(delivery.qos == 2 && delivery.wasSent) {
            count("expired queued messages left out", message.topic)
            return nil
        }
        var entry = ImportedSession.Entry(
            record: delivery.wasReceived ? nil : message.record, qos: delivery.qos,
            retain: delivery.retain)
        entry.expiresAt = message.expiresAt
        entry.subscriptionID = delivery.subscriptionID
        entry.packetID = delivery.wasSent ? delivery.packetID : nil
        if message.references > 1, message.record.count > InboxLimits.copiedMessageBytesMax {
            if bodies[delivery.message] == nil {
                bodies[delivery.message] = data.sharedBodies.count
                data.sharedBodies.append(message.record)
            }
            entry.body = bodies[delivery.message]
        }
        return entry
    }

    private func hasPassed(_ time: WallTime?) -> Bool { time.map { $0 <= data.time } ?? false }

    private mutating func count(_ what: String, _ example: [UInt8]) {
        notes.count(what, String(decoding: example, as: UTF8.self))
    }

    private mutating func lose(_ what: String, _ example: [UInt8]) {
        losses.count(what, String(decoding: example, as: UTF8.self))
    }

    private static func name(_ clientID: [UInt8]) -> SessionName {
        SessionName(tenant: TenantName.standard.bytes, clientID: clientID)
    }
}
