import Base
import Inbox
import Policy

/// A will together with the identity of its client. The inbox stores these bytes without reading
/// them, so that any node can authorize the will when it is due.
///
/// ```
///   0xFF | identity bytes32 | message record
/// ```
/// A will from before `ClusterVersion.isolation` is only its record, with another first byte.
struct WillEnvelope {
    private static let marker: UInt8 = 0xFF

    private var identity: [UInt8]?
    /// The position of the message record in the stored bytes.
    private(set) var recordOffset = 0

    static func wrap(_ will: inout StoredWill, of client: ClientIdentity, on node: NodeID) {
        var writer = ByteWriter(capacity: 128 + will.record.count)
        writer.append(marker)
        writer.append(bigEndian: UInt32(0))
        let start = writer.count
        client.encode(acceptedBy: node, into: &writer)
        writer.patch(bigEndian: UInt32(writer.count - start), at: 1)
        writer.append(will.record)
        will.record = writer.array
    }

    init(_ stored: [UInt8]) {
        guard stored.first == Self.marker else { return }
        var reader = ByteReader(offset: 1, end: stored.count)
        guard let range = stored.withRawSpan({ try? reader.takeLengthPrefixed32($0).range })
        else { return }
        (identity, recordOffset) = (Array(stored[range]), range.upperBound)
    }

    var hasIdentity: Bool { identity != nil }

    /// The node that accepted the client. An identity begins with it.
    var node: NodeID? {
        identity?.withRawSpan { bytes in
            var reader = ByteReader(bytes)
            return try? NodeID(reader.readUInt64(bytes))
        }
    }

    /// Checks the will against the current users, bans and rules. A callback is not asked again.
    func verdict(
        on action: AccessAction, tenant: TenantName, clientID: [UInt8], node: NodeID,
        _ port: some WorkerPort
    ) -> AccessVerdict {
        guard let identity else { return .allowed(needsDeliveryCheck: false) }
        let name = String(decoding: clientID, as: UTF8.self)
        let client = identity.withRawSpan {
            try? ClientIdentity($0, tenant: tenant, clientID: name, on: node)
        }
        guard let client else { return .denied(reason: "the stored identity is damaged") }
        switch port.permissions(for: client) {
        case .everything: return .allowed(needsDeliveryCheck: false)
        case .compiled(let rules):
            guard rules.allowsConnect else { return .denied(reason: "the client may not connect") }
            guard rules.defersToAuthoriser else { return rules.judge(action, of: client) }
        case .ask: break
        }
        // No authorization has the number 0, so a late response to this token is ignored.
        return port.authorize(action, of: client, token: 0)
            ?? .failed(reason: "no immediate response")
    }
}
