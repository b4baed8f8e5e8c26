import Base
import Policy

/// An admin request that inspects or changes many of a tenant's sessions or messages. One request
/// does a bounded part of the work, and its response has the cursor for the next part.
///
/// ```
///   kind u8 | fields
/// ```
package enum DataRequest: Equatable, Sendable, WireMessage {
    /// A page of the queue of a transient session. Sent to the session's worker.
    case connectionQueue(AdminList, token: UInt64)
    /// Closes connections of the target worker that match the list's client ID, user and network.
    /// The cursor is an `AdminWorkerCursor`.
    case disconnectMatching(AdminList, AdminRedirect?)
    /// Closes one connection.
    case disconnect(AdminConnectionName, AdminRedirect?)
    /// Stores a message for fan-out, unless its key is known. `fingerprint` is the message's.
    case publishOnce(AdminPublish, key: [UInt8], fingerprint: UInt64)
    /// The response is `bytes`, with the result of the attach. Never sent to another node.
    case prepare(SessionPreparation)
    /// Sends an encoded `InboxQuery` to the range that has the key. The response is `bytes`. Never
    /// sent to another node.
    case inboxQuery(key: [UInt8], query: [UInt8])

    /// Never reuse a missing number: an earlier release has given it another meaning.
    private enum Kind: UInt8, WireValue {
        case connectionQueue = 4
        case disconnectMatching = 5
        case disconnect = 6
        case publishOnce = 9
        case prepare = 40
        case inboxQuery = 48
    }

    package func write(to wire: inout Wire) {
        switch self {
        case .connectionQueue(let list, let token): wire.put(Kind.connectionQueue, list, token)
        case .disconnectMatching(let list, let to): wire.put(Kind.disconnectMatching, list, to)
        case .disconnect(let name, let redirect): wire.put(Kind.disconnect, name, redirect)
        case .publishOnce(var publish, let key, let fingerprint):
            publish.keepsStamps = false
            wire.put(Kind.publishOnce, publish, Bytes16(key), fingerprint)
        case .prepare(let session): wire.put(Kind.prepare, session)
        case .inboxQuery(let key, let query):
            wire.put(Kind.inboxQuery, Bytes16(key), Bytes32(query))
        }
    }

    package static func read(from wire: inout Wire) -> Self {
        let request: Self =
            switch wire.read() as Kind {
            case .connectionQueue: .connectionQueue(wire.read(), token: wire.read())
            case .disconnectMatching: .disconnectMatching(wire.read(), wire.read())
            case .disconnect: .disconnect(wire.read(), wire.read())
            case .publishOnce:
                .publishOnce(wire.read(), key: wire.bytes16(), fingerprint: wire.read())
            case .prepare: .prepare(wire.read())
            case .inboxQuery: .inboxQuery(key: wire.bytes16(), query: wire.bytes32())
            }
        // This request may come from another node, whose stamps are not trusted.
        if case .publishOnce(let publish, _, _) = request { wire.require(!publish.keepsStamps) }
        return request
    }
}

/// Tells an MQTT 5 client in its DISCONNECT to connect to another server.
package struct AdminRedirect: Equatable, Sendable, WireRecord {
    /// Selects the reason code "Server moved" instead of "Use another server".
    package private(set) var isPermanent = false
    /// The Server Reference; empty for none.
    package private(set) var reference = ""

    private init() {}

    /// Returns nil if the reference is longer than 65,535 bytes or has a control character.
    package init?(isPermanent: Bool, reference: String) {
        guard reference.utf8.count <= UInt16.max,
            reference.unicodeScalars.allSatisfy({ $0.properties.generalCategory != .control })
        else { return nil }
        self.isPermanent = isPermanent
        self.reference = reference
    }

    package static var blank: Self { Self() }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&isPermanent)
        wire.field(&reference)
        wire.require(Self(isPermanent: isPermanent, reference: reference) != nil)
    }
}
