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
    /// For each kind of omission, its number and the first client ID or topic.
    private var omissions: [String: (count: Int, example: [UInt8])] = [:]

    init(_ database: MosquittoDatabase, now: WallTime) {
        self.database = database
        data = ImportedData(at: now)
        for message in database.messages
        where message.references == 0 && !ReservedTopics.contains(message.topic) {
            count(
                "messages left out because nothing refers to them (they were for clean sessions, "
                    + "or the file is incomplete)", message.topic)
        }
    }

    var notes: [String] {
        let orphans = "records left out because their message or client is missing: "
        return omissions.map { what, found in
            let example = String(decoding: found.example, as: UTF8.self).excerpt.escapedForLog
            return "\(what): \(found.count), such as \(example)"
        }.sorted() + (database.orphans > 0 ? [orphans + "\(database.orphans)"] : [])
    }

    /// mosquitto withholds a retained message whose publisher has lost the permission for it.
    /// `rules` is nil if it does not check that, and `bridges` are the client IDs of its bridges.
    mutating func addRetained(checking rules: AccessTable?, bridges: Set<[UInt8]>) {
        var compiled: [[Int]: CompiledPermissions] = [:]
        func isAllowed(_ message: MosquittoMessage) -> Bool {
            guard let rules, !message.clientID.isEmpty, !bridges.contains(message.clientID) else {
                return true
            }
            let client = ClientIdentity(
                plainUser: String(decoding: message.user, as: UTF8.self),
                clientID: String(decoding: message.clientID, as: UTF8.self))
            let selection = rules.selection(for: client)
            let permissions = compiled[selection] ?? rules.permissions(selection: selection)
            compiled[selection] = permissions
            let topic = String(decoding: message.topic, as: UTF8.self)
            return permissions.judge(.publish(topic: topic, qos: 0, retain: true), of: client)
                == .allowed(needsDeliveryCheck: false)
        }
        for index in database.retained {
            let message = database.messages[index]
            if hasPassed(message.expiresAt) {
                count("expired retained messages left out", message.topic)
            } else if ReservedTopics.contains(message.topic) || !message.hasPayload {
                count("empty or reserved retained topics left out", message.topic)
            } else if !isAllowed(message) {
                count(
                    "retained messages left out because the rules deny their publisher "
                        + "(check_retain_source false keeps them)", message.topic)
            } else {
                data.retained.append((message.topic, message.record, message.expiresAt))
                contents.retainedMessages += 1
            }
        }
    }

    mutating func addSession(of client: MosquittoDatabase.Client, _ limits: MosquittoLimits) {
        guard client.expirySeconds > 0, !hasPassed(client.expiresAt) else {
            return count("expired sessions left out", client.id)
        }
        guard client.id.count <= Self.nameBytesMax else {
            return count("sessions left out because their client IDs are too long", client.id)
        }
        var session = ImportedSession(Self.name(client.id), limits: limits.queue)
        session.user = client.user
        session.expirySeconds = min(client.expirySeconds, limits.expirySecondsMax)
        if session.expirySeconds != .max { session.expiresAt = client.expiresAt }
        session.subscriptions = client.subscriptions.filter {
            let isValid = $0.filter.count <= Self.nameBytesMax && TopicFilter.isValid($0.filter)
            if !isValid { count("subscriptions with invalid filters left out", $0.filter) }
            return isValid
        }
        session.entries = client.outbound.compactMap { entry(for: $0) }
        addUnreleased(of: client, to: &session)
        for _ in 0..<session.renumberedCount {
            count("QoS 2 messages in flight that may arrive twice", client.id)
        }
        data.sessions.append(session)
        contents.sessions += 1
        contents.subscriptions += session.subscriptions.count
        contents.queuedMessages += session.entries.count { $0.record != nil }
    }

    /// `client` is the bridge's local session, which has the messages that it has yet to send.
    mutating func addBridge(
        _ definition: ConnectorDefinition, number: UInt64, _ client: MosquittoDatabase.Client?
    ) {
        let record = definition.record(number: number)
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
            if !isBridged { count("messages left out because their bridge lacks the topic", topic) }
            guard isBridged, var entry = entry(for: delivery) else { continue }
            entry.qos = 1
            entry.packetID = nil
            queues[record.partition(of: topic)].entries.append(entry)
            bridgedMessages += 1
        }
        for delivery in client?.inbound ?? [] {
            count(
                "unfinished QoS 2 messages from remote brokers left out",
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
                count("unfinished QoS 2 publishes left out", message.topic)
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
        omissions[what, default: (0, example)].count += 1
    }

    private static func name(_ clientID: [UInt8]) -> SessionName {
        SessionName(tenant: TenantName.standard.bytes, clientID: clientID)
    }
}
