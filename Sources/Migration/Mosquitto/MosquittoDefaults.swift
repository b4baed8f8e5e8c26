/// The behaviour for which mosquitto has no option, and in which the defaults of Apus differ. Each
/// difference is either removed or reported.
enum MosquittoDefaults {
    /// The names that clients are known to offer. mosquitto ignores ALPN.
    static let applicationProtocols = ["mqtt", "x-amzn-mqtt-ca"]
    /// mosquitto applies a keep alive of 60 seconds until CONNECT arrives.
    static let connectTimeout = "90s"

    private static let settings: KeyValuePairs<String, String> = [
        "NoLWTWhenServerShuttingDown": "false", "PayloadFormatValidationEnabled": "false",
        "MaxUserProperties": "\(UInt16.max)", "MaxSharedGroupMembers": "\(Int32.max)",
    ]

    static func write(
        for listeners: [MosquittoListener], bindsClientIDs: Bool, to output: inout MigratedFiles
    ) throws {
        for (name, value) in settings { output.set("tenantDefaults." + name, value) }
        if try listeners.contains(where: { try ["tls", "wss"].contains($0.kind()) }) {
            output.cautions.add(
                "a TLS client that offers application protocols (ALPN) must now offer "
                    + applicationProtocols.joined(separator: " or ")
                    + ", or http/1.1 for WebSocket; add other names to the option alpn of its "
                    + "listener")
        }
        if bindsClientIDs {
            output.cautions.add(
                "a client ID now belongs to the user of its session; if several users share one, "
                    + "set tenantDefaults.ClientIdBoundToPrincipal to false")
        }
        output.cautions.add(
            "a subscriber that falls behind now slows its publishers at first, and one that stops "
                + "reading is disconnected; see tenantDefaults.SlowConsumerPolicy and "
                + "WriteTimeoutSeconds")
        output.cautions.add(
            "an MQTT 5 client now gets topic aliases if it allows them, and a message with an "
                + "expiry interval of 0 expires at once; for no aliases, set "
                + "tenantDefaults.MaxTopicAlias to 0")
        output.cautions.add(
            "a publish to $SYS is now dropped, except a bridge's state under its own client ID; "
                + "give a remote bridge another notification_topic if its state is missing")
        output.cautions.add(
            "a client that replaces its own connection now causes its will, overlapping "
                + "subscriptions get one copy, and a packet with invalid flags or an invalid "
                + "response topic ends the connection; test your oldest devices")
    }
}
