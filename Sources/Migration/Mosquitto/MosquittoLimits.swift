import Backups
import Inbox
import Policy

/// Translates mosquitto's limits into the default settings of tenants.
struct MosquittoLimits {
    /// MQTT's own limit for a topic.
    private static let topicBytesMax = 65_535
    /// mosquitto allows 200 slashes. Early releases had no limit, so a database may have more.
    private static let topicLevelsMax = 201
    /// The limits of a queue that fit into a sink with `dropOldest`, at 1 KiB for a message.
    private static let bridgeBytes = 1...(1 << 30)
    private static let bridgeMessages = 1...(1 << 20)
    /// MQTT's own limit for a packet.
    private static let packetBytesMax = 1 << 28
    /// The default of `max_inflight_messages`. Small devices rely on it when they return.
    private static let standardWindow = 20

    /// mosquitto's option, the setting, and its range. 0 becomes the highest value.
    private static let numbers: [(String, String, ClosedRange<Int>)] = [
        ("max_queued_messages", "SessionInboxSize", 1...1_000_000_000),
        ("max_queued_bytes", "SessionQueueBytes", 1_024...(1 << 40)),
        ("max_inflight_messages", "MaxSendWindow", 1...65_535),
        ("message_size_limit", "MaxUserPayloadBytes", 1...packetBytesMax),
        ("max_packet_size", "MaxUserPayloadBytes", 1...packetBytesMax),
    ]
    private static let unitHours: [Character: UInt64] = [
        "h": 1, "d": 24, "w": 7 * 24, "m": 30 * 24, "y": 365 * 24,
    ]

    private let standard = TenantSettings()
    private var settings: [String: Int] = [:]
    private(set) var expirySecondsMax = UInt32.max
    /// False if mosquitto may have kept more for a bridge than a sink with `dropOldest` does.
    let bridgesDropWhenFull: Bool

    init(
        _ broker: MosquittoSection, _ listeners: [MosquittoListener], _ database: MosquittoDatabase,
        to output: inout MigratedFiles
    ) throws {
        let queuedMessages = try broker["max_queued_messages"]?.number()
        let queuedBytes = try broker["max_queued_bytes"]?.number() ?? 0
        let dropsWhenFull = queuedMessages != 0 || queuedBytes > 0
        bridgesDropWhenFull =
            Self.bridgeBytes.contains(queuedBytes)
            || queuedMessages.map { Self.bridgeMessages.contains($0) } ?? true
        // `dropNewest` would also drop much of a burst for a connected subscriber that keeps up,
        // because Apus reads many packets of a publisher at once.
        if dropsWhenFull { output.set("tenantDefaults.RefuseWhenQueuesFull", false) }
        if queuedMessages == nil {
            output.note(
                "max_queued_messages is not set, so a session now queues up to its share of the "
                    + "disk, and not 1000 messages (100 in mosquitto 1); for a limit, set "
                    + "SessionInboxSize")
        }
        for (option, name, range) in Self.numbers {
            guard let number = try broker[option]?.number() else { continue }
            let most = settings[name] ?? range.upperBound
            settings[name] = number == 0 ? most : min(max(number, range.lowerBound), most)
        }
        settings["MaxSendWindow"] = settings["MaxSendWindow"] ?? Self.standardWindow
        // Apus refuses a smallest send window above the largest.
        if let window = settings["MaxSendWindow"], window < standard.sendWindowMin {
            settings["MinSendPerSec"] = window
        }
        if let option = broker["message_size_limit"], try option.number() > 0 {
            output.note(
                option.line.error(
                    "the limit now covers the whole packet", "see MaxUserPayloadBytes"))
        }
        if let seconds = try broker["max_keepalive"]?.number(), seconds > 0 {
            settings["MaxKeepAliveSeconds"] = seconds
        }
        let levels = try listeners.map { try $0.section["max_qos"]?.number() ?? 2 }
        if let least = levels.min(), least < 2 {
            settings["MaximumQoS"] = least
            if least != levels.max() {
                output.shutOut.add("max_qos \(least) now applies to all listeners")
            }
        }
        if let option = broker["persistent_client_expiration"] { try readExpiry(option) }
        settings["MaxSessionExpirySeconds"] = Int(expirySecondsMax)
        makeRoom(for: database)
        limitPackets(database, &output.cautions)
        for (name, value) in settings.sorted(by: <) { output.set("tenantDefaults." + name, value) }
        for (option, name) in [
            ("queue_qos0_messages", "QueueQoS0Offline"), ("retain_available", "RetainEnabled"),
        ] {
            if let flag = try broker[option]?.flag() { output.set("tenantDefaults." + name, flag) }
        }
        if let seconds = try broker["sys_interval"]?.number() {
            output.set("sysTopicsInterval", "\(seconds)s")
        }
        if let most = try broker["global_max_connections"]?.number(), most > 0 {
            output.set("limits.connections", most)
        }
    }

    /// The limits of a session until its client connects.
    var queue: QueueLimits {
        QueueLimits(
            messagesMax: UInt32(settings["SessionInboxSize"] ?? standard.sessionQueueMessagesMax),
            bytesMax: UInt64(settings["SessionQueueBytes"] ?? standard.sessionQueueBytesMax),
            policy: .backpressure)
    }

    private mutating func readExpiry(_ option: MosquittoOption) throws {
        let word = option.words.first ?? ""
        let unit =
            word.last == "s" ? 1 : word.last.flatMap { Self.unitHours[$0] }.map { $0 * 3_600 }
        guard let unit, let count = UInt32(word.dropLast()) else {
            throw option.invalid("write a number and h, d, w, m or y, such as 14d")
        }
        if count > 0 { expirySecondsMax = UInt32(clamping: UInt64(count) * unit) }
    }

    /// Lifts the limits that mosquitto does not have.
    private mutating func makeRoom(for database: MosquittoDatabase) {
        settings["MaxTopicLength"] = Self.topicBytesMax
        settings["MaxTopicLevelLength"] = Self.topicBytesMax
        settings["MaxClientIdBytes"] = MosquittoImport.nameBytesMax
        settings["MaxTopicFiltersPerInbox"] = Int(Int32.max)
        let filters = database.clients.flatMap { $0.subscriptions.map(\.filter) }
        let depths = (database.messages.map(\.topic) + filters)
            .filter { $0.count >= Self.topicLevelsMax }
            .map { $0.count { $0 == UInt8(ascii: "/") } + 1 }
        settings["MaxTopicLevels"] = min(
            depths.reduce(Self.topicLevelsMax, max), Self.topicBytesMax)
    }

    /// A node holds several copies of a packet, so mosquitto's default would need a large
    /// `limits.memory`. Only the operator's limit or a stored message raises that of Apus.
    private mutating func limitPackets(_ database: MosquittoDatabase, _ cautions: inout Findings) {
        let name = "MaxUserPayloadBytes"
        if settings[name] == nil {
            let largest = database.messages.lazy.map(\.record.count).max() ?? 0
            if largest > standard.packetBytesMax {
                settings[name] = min(2 * largest, Self.packetBytesMax)
            }
            cautions.add(
                "a client that sends a packet above \(settings[name] ?? standard.packetBytesMax) "
                    + "bytes is now disconnected, while mosquitto allowed up to 256 MiB; for "
                    + "larger messages, raise tenantDefaults.\(name)")
        }
        guard let bytes = settings[name], bytes > standard.packetBytesMax else { return }
        cautions.add(
            "packets of \(bytes) bytes are allowed, but a node refuses one above an eighth of "
                + "limits.memory; give it enough memory for your largest message")
    }
}
