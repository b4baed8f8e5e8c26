import Base
import Policy

/// An admin request that inspects or changes many of a tenant's sessions or messages. One request
/// does a bounded part of the work, and its response has the cursor for the next part.
///
/// ```
///   kind u8 | fields
/// ```
package enum DataRequest: Equatable, Sendable {
    /// A page of the shared groups, read from the ranges.
    case groups(AdminList)
    /// A page of the queue of the persistent session whose client ID is the list's pattern.
    case storedQueue(AdminList)
    /// A page of the queue of the group whose whole filter is the list's pattern.
    case groupQueue(AdminList)
    /// A page of the queue of a transient session. Sent to the session's worker.
    case connectionQueue(AdminList, token: UInt64)
    /// Closes connections of the target worker that match the list's client ID, user and network.
    /// The cursor is an `AdminWorkerCursor`.
    case disconnectMatching(AdminList, AdminRedirect?)
    /// Closes one connection.
    case disconnect(AdminConnectionName, AdminRedirect?)
    /// Ends persistent sessions that have been offline for at least `idleSeconds`.
    case expireSessions(AdminList, idleSeconds: UInt32)
    /// Deletes retained messages that match the list's filter and are at least `ageSeconds` old.
    case expireRetained(AdminList, ageSeconds: UInt32)
    /// Stores a message for fan-out, unless its key is known. `fingerprint` is the message's.
    case publishOnce(AdminPublish, key: [UInt8], fingerprint: UInt64)
    /// The state of the fan-out that `publishOnce` has started.
    case publishState(TenantName, key: [UInt8])
    /// A page of the retained messages that match the list's filter. Never sent to another node.
    case retained(AdminList)
    /// The response is `bytes`, with the result of the attach. Never sent to another node.
    case prepare(SessionPreparation)
    /// Sends an encoded `InboxQuery` to the range that has the key. The response is `bytes`. Never
    /// sent to another node.
    case inboxQuery(key: [UInt8], query: [UInt8])

    private enum Kind: UInt8 {
        case groups = 1, storedQueue, groupQueue, connectionQueue, disconnectMatching, disconnect
        case expireSessions, expireRetained, publishOnce, publishState
        case retained = 32
        case prepare = 40
        case inboxQuery = 48
    }

    private var kind: Kind {
        switch self {
        case .groups: .groups
        case .retained: .retained
        case .prepare: .prepare
        case .inboxQuery: .inboxQuery
        case .storedQueue: .storedQueue
        case .groupQueue: .groupQueue
        case .connectionQueue: .connectionQueue
        case .disconnectMatching: .disconnectMatching
        case .disconnect: .disconnect
        case .expireSessions: .expireSessions
        case .expireRetained: .expireRetained
        case .publishOnce: .publishOnce
        case .publishState: .publishState
        }
    }

    func encode(into writer: inout ByteWriter) {
        writer.append(kind.rawValue)
        switch self {
        case .groups(let list), .storedQueue(let list), .groupQueue(let list), .retained(let list):
            list.encode(into: &writer)
        case .prepare(let session): session.encode(into: &writer)
        case .inboxQuery(let key, let query):
            writer.append(lengthPrefixed16: key)
            writer.append(bytes32: query)
        case .connectionQueue(let list, let token):
            list.encode(into: &writer)
            writer.append(bigEndian: token)
        case .disconnectMatching(let list, let redirect):
            list.encode(into: &writer)
            writer.append(optional: redirect) { $1.encode(into: &$0) }
        case .disconnect(let name, let redirect):
            name.encode(into: &writer)
            writer.append(optional: redirect) { $1.encode(into: &$0) }
        case .expireSessions(let list, let seconds), .expireRetained(let list, let seconds):
            list.encode(into: &writer)
            writer.append(bigEndian: seconds)
        case .publishOnce(let publish, let key, let fingerprint):
            writer.append(text: publish.tenant.text)
            writer.append(flag: publish.isSystem)
            publish.message.encode(into: &writer)
            writer.append(lengthPrefixed16: key)
            writer.append(bigEndian: fingerprint)
        case .publishState(let tenant, let key):
            writer.append(text: tenant.text)
            writer.append(lengthPrefixed16: key)
        }
    }

    init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        let kind: Kind = try reader.code(bytes)
        switch kind {
        case .groups: self = .groups(try AdminList(bytes, &reader))
        case .retained: self = .retained(try AdminList(bytes, &reader))
        case .prepare: self = .prepare(try SessionPreparation(bytes, &reader))
        case .inboxQuery:
            self = .inboxQuery(key: try reader.bytes16(bytes), query: try reader.bytes32(bytes))
        case .storedQueue: self = .storedQueue(try AdminList(bytes, &reader))
        case .groupQueue: self = .groupQueue(try AdminList(bytes, &reader))
        case .connectionQueue:
            self = .connectionQueue(
                try AdminList(bytes, &reader), token: try reader.readUInt64(bytes))
        case .disconnectMatching:
            self = .disconnectMatching(
                try AdminList(bytes, &reader), try AdminRedirect.optional(bytes, &reader))
        case .disconnect:
            self = .disconnect(
                try AdminConnectionName(bytes, &reader), try AdminRedirect.optional(bytes, &reader))
        case .expireSessions:
            self = .expireSessions(
                try AdminList(bytes, &reader), idleSeconds: try reader.readUInt32(bytes))
        case .expireRetained:
            self = .expireRetained(
                try AdminList(bytes, &reader), ageSeconds: try reader.readUInt32(bytes))
        case .publishOnce:
            self = .publishOnce(
                try AdminPublish(bytes, &reader), key: try reader.bytes16(bytes),
                fingerprint: try reader.readUInt64(bytes))
        case .publishState:
            self = .publishState(try reader.tenant(bytes), key: try reader.bytes16(bytes))
        }
    }
}

/// Tells an MQTT 5 client in its DISCONNECT to connect to another server.
package struct AdminRedirect: Equatable, Sendable {
    /// Selects the reason code "Server moved" instead of "Use another server".
    package let isPermanent: Bool
    /// The Server Reference; empty for none.
    package let reference: String

    /// Returns nil if the reference is longer than 65,535 bytes or has a control character.
    package init?(isPermanent: Bool, reference: String) {
        guard reference.utf8.count <= UInt16.max,
            reference.unicodeScalars.allSatisfy({ $0.properties.generalCategory != .control })
        else { return nil }
        self.isPermanent = isPermanent
        self.reference = reference
    }

    func encode(into writer: inout ByteWriter) {
        writer.append(flag: isPermanent)
        writer.append(text: reference)
    }

    static func optional(
        _ bytes: RawSpan, _ reader: inout ByteReader
    ) throws(ByteShortage) -> AdminRedirect? {
        guard try reader.flag(bytes) else { return nil }
        let (isPermanent, reference) = (try reader.flag(bytes), try reader.text(bytes))
        guard let redirect = Self(isPermanent: isPermanent, reference: reference) else {
            throw ByteShortage()
        }
        return redirect
    }
}
