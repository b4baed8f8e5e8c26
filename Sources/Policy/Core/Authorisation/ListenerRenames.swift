/// The listeners that a reload has renamed. Their connections have the old names until a restart.
/// Rules match both names, because stored rules do not change together with the configuration.
package struct ListenerRenames: Sendable {
    private var byOldName: [String: (name: String, isOldNameTaken: Bool)] = [:]

    package init() {}

    /// With `isOldNameTaken`, the rules for the old name are meant for another listener.
    package mutating func add(_ old: String, as name: String, isOldNameTaken: Bool) {
        byOldName[old] = (name, isOldNameTaken)
    }

    /// The client as the rules should see it.
    package func applied(to client: ClientIdentity) -> ClientIdentity {
        guard let old = client.listener, let rename = byOldName[old] else { return client }
        var renamed = client
        renamed.listener = rename.name
        renamed.formerListener = rename.isOldNameTaken ? nil : old
        return renamed
    }
}
