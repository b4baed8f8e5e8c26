import Backups
import Base
import Policy

/// Asks the new rules about the publishers and sessions in a mosquitto.db, which knows a client's
/// listener only by its port. The cache has one entry for each distinct set of rules.
struct MosquittoRights {
    private let access: MosquittoAccess
    private var compiled: [[Int]: CompiledPermissions] = [:]

    init(_ access: MosquittoAccess) { self.access = access }

    /// Whether the publisher may still publish the message. Nil if that depends on a listener that
    /// is unknown, or whose rules were left out.
    mutating func mayPublish(_ message: MosquittoMessage) -> Bool? {
        let known = access.originals.filter { $0.port == message.port }
        var verdicts: Set<Bool?> = []
        for original in known.isEmpty ? access.originals : known {
            let listener = access.listeners.first { $0.rulePath == original.rulePath }
            guard original.rulePath != nil, let listener else {
                verdicts.insert(original.rulePath == nil ? true : nil)
                continue
            }
            let client = Self.identity(message.user, message.clientID, at: listener)
            let verdict = permissions(of: client)
                .decide(.publish(retain: true), ParsedTopic(message.topic), qos: 0, of: client)
            verdicts.insert(verdict == .allowed(needsDeliveryCheck: false))
        }
        if !known.isEmpty, verdicts.contains(true) { return true }
        return verdicts.count == 1 ? verdicts.first.flatMap { $0 } : nil
    }

    /// Whether mosquitto may have delivered this queued message, and Apus would not.
    mutating func loses(topic: [UInt8], of client: MosquittoDatabase.Client) -> Bool {
        loses(client) { rules, identity in
            rules.decide(.receive, ParsedTopic(topic), qos: 0, of: identity)
        }
    }

    /// Whether Apus would refuse the subscription, or deliver nothing for it any more.
    mutating func loses(filter: [UInt8], of client: MosquittoDatabase.Client) -> Bool {
        loses(client) { rules, identity in
            filter.withRawSpan { filter in
                identity.withAccessIdentity(format: rules.format) {
                    // An ACL file refuses only a shared subscription, if it can deliver nothing.
                    rules.authorizeSubscribe(filter, qos: 0, isShared: true, $0)
                }
            }
        }
    }

    /// An ACL file means what it did, so it denies more only to a client that loses its name. The
    /// translation of dynamic security may deny more to anybody.
    private mutating func loses(
        _ client: MosquittoDatabase.Client,
        _ verdict: (CompiledPermissions, ClientIdentity) -> AccessVerdict
    ) -> Bool {
        let known = access.listeners.filter { $0.port == client.port }
        for listener in known.isEmpty ? access.listeners : known {
            let losesName = access.ignoresNames(at: listener)
            guard listener.rulePath != nil, losesName || listener.sources.isDynamic else {
                return false
            }
            let old = Self.identity(client.user, client.id, at: listener)
            let new = losesName ? Self.identity([], client.id, at: listener) : old
            if case .allowed = verdict(permissions(of: new), new) { return false }
            if losesName, case .denied = verdict(permissions(of: old), old) { return false }
        }
        return true
    }

    private mutating func permissions(of client: ClientIdentity) -> CompiledPermissions {
        guard let rules = access.rules else { return CompiledPermissions([], isDefaultAllow: true) }
        let selection = rules.selection(for: client)
        let permissions = compiled[selection] ?? rules.permissions(selection: selection)
        compiled[selection] = permissions
        return permissions
    }

    private static func identity(_ user: [UInt8], _ id: [UInt8], at listener: MosquittoListener)
        -> ClientIdentity
    {
        var client = ClientIdentity(
            plainUser: String(decoding: user, as: UTF8.self),
            clientID: String(decoding: id, as: UTF8.self))
        client.listener = listener.name
        return client
    }
}
