/// What a denied PUBLISH costs a client whose protocol cannot report the denial: MQTT 3.x, and
/// QoS 0. The option `authorisation.deniedPublish`.
package enum DeniedPublish: String, CaseIterable, Sendable {
    /// `drop` under rules in mosquitto's format, and otherwise `disconnect`.
    case auto
    case disconnect
    /// The message is acknowledged and counted as dropped, and the client stays connected.
    case drop

    /// `format` is that of the client's outermost rule set.
    package func drops(under format: AccessFormat?) -> Bool {
        self == .drop || self == .auto && format == .mosquitto
    }
}
