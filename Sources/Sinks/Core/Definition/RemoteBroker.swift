import MQTT

/// How a bridge connects to another MQTT broker.
package struct RemoteBroker: Sendable {
    static let fields = [
        "address", "version", "clientID", "user", "passwordFile", "tls", "keepAlive", "bridgeFlag",
        "timeout", "mappings", "cleanSession", "stateTopic", "remoteStateTopic",
    ]

    package let address: RemoteAddress
    /// Nil for MQTT 5, or MQTT 3.1.1 if the broker refuses that.
    package let version: ProtocolVersion?
    package let clientID: String?
    package let user: String?
    package let password: SecretFolder.File?
    package let tls: RemoteTLS?
    package let keepAlive: Duration
    /// Whether a bridge that subscribes with MQTT 3.1.1 tries mosquitto's bridge flag.
    package let triesBridgeFlag: Bool
    package let timeout: Duration
    /// Nil for a session that is persistent exactly if the bridge subscribes.
    package let cleanSession: Bool?
    /// Where the bridge keeps 1 while it is connected, and otherwise 0.
    package let stateTopic: StateTopic?
    package let remoteStateTopic: StateTopic?

    init(_ reader: DefinitionReader) throws(DefinitionError) {
        tls = try RemoteTLS(in: reader, extras: ["serverName", "alpn"])
        let port: UInt16 = tls == nil ? 1883 : 8883
        address = try reader.required("address", example: "broker.example.org:\(port)") {
            text throws(DefinitionError) in try RemoteAddress(text, defaultPort: port)
        }
        version = try reader.choice("version", ["3.1.1", "5", "5.0"]).map {
            $0 == "3.1.1" ? .v311 : .v5
        }
        clientID = try reader.text("clientID")
        user = try reader.text("user")
        password = try reader.file("passwordFile")
        keepAlive =
            try reader.duration("keepAlive", in: .seconds(1) ... .seconds(65_535)) ?? .seconds(60)
        triesBridgeFlag = try reader.flag("bridgeFlag") ?? true
        timeout = try reader.timeout()
        cleanSession = try reader.flag("cleanSession")
        stateTopic = try reader.value("stateTopic", StateTopic.init)
        remoteStateTopic = try reader.value("remoteStateTopic", StateTopic.init)
        if clientID == "" {
            throw reader.error("clientID", "is empty", "remove it, or write an ID")
        }
        if password != nil, user == nil { throw reader.missing("user", example: "bridge") }
    }

    package var mayUseVersion5: Bool { version != .v311 }
}
