import Base
import Policy

/// Decides which values an import prints. Definitions should keep secrets in files, but services
/// also take tokens in user names, headers, options and templates. A field of a sink or source is
/// therefore hidden unless it is listed here.
enum ShownFields {
    private static let hidden = "[hidden]"
    private static let ofKeys: Set = ["role", "expiresAt"]
    private static let ofTLS: Set = [
        "authoritiesFile", "certificateFile", "keyFile", "serverName", "alpn",
    ]
    /// The fields of sinks and sources, by the object that has them.
    private static let ofConnectors: [String: Set<String>] = [
        "": [
            "paused", "topics", "tenant", "where", "partitions", "queueBytes", "whenFull",
            "retained", "outageMaxAge", "outageQoS0Only",
        ],
        "deadLetters": ["queueBytes", "whenFull", "blockAfter"],
        "batch": ["messages", "bytes", "delay"],
        "from": ["stream", "start"],
        "publish": ["topic", "retain"],
        "republish": ["tenant", "topic", "retain"],
        "custom": ["name"],
        "http": [
            "url", "method", "format", "syntax", "forEach", "proxy", "tls", "tokenFile",
            "basicAuthFile", "headersFile", "secretFile",
        ],
        "http.tls": ofTLS,
        "mqtt": [
            "address", "version", "passwordFile", "tls", "localPrefix", "remotePrefix", "mappings",
            "cleanSession", "stateTopic", "remoteStateTopic", "keepAlive", "bridgeFlag", "topic",
            "retain", "resendRetained", "receiveMaximum", "maximumPacketSize", "maximumQoS",
            "messagesPerSecond",
        ],
        "mqtt.inbound": ["topics", "localPrefix", "remotePrefix"],
        "mqtt.tls": ofTLS,
        "kafka": ["servers", "tls", "topic", "compression", "maximumRecordSize", "group", "start"],
        "kafka.sasl": ["mechanism", "passwordFile"],
        "kafka.tls": ofTLS,
        "postgres": [
            "address", "database", "passwordFile", "tls", "table", "forEach", "progressTable",
        ],
        "postgres.tls": ofTLS,
    ]

    static func text(_ value: String, of name: String, in kind: RecordKind) -> String {
        guard isShown(name, in: kind) else { return hidden }
        if name == "expiresAt", let time = Int(value) { return time.timeText }
        let masked = CredentialMask.apply(to: value)
        guard name == "http.url" else { return masked }
        // The path of a webhook is often its only credential.
        let parts = masked.split(maxSplits: 2) { "/?#".contains($0) }
        return parts.count > 2 ? "\(parts[0])//\(parts[1])/\(hidden)" : masked
    }

    private static func isShown(_ name: String, in kind: RecordKind) -> Bool {
        switch kind {
        case .tenants, .bans, .rules, .streams, .groups, .balancer, .voters: return true
        case .users: return false
        case .keys: return ofKeys.contains(name)
        case .sinks, .sources:
            let path = name.split(separator: ".", omittingEmptySubsequences: false)
            let fields = ofConnectors[path.dropLast().joined(separator: ".")]
            return fields?.contains(String(path.last ?? "")) == true
        }
    }
}
