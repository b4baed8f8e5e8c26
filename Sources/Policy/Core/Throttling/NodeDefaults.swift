/// The defaults that both the configuration and a node without one use.
package enum NodeDefaults {
    /// Clients disconnected per second when a node stops.
    package static let disconnectRate = 5_000
}
