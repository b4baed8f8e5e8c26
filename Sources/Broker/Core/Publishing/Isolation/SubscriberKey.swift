import Base
import KV
import MQTT
import Policy

/// Identifies a subscriber within its tenant, in the same way on every node.
struct SubscriberKey: Hashable {
    let tenant: TenantSlot
    let hash: UInt64
}

extension SubscriberKey {
    /// `clientID` may also be the ID of a shared group's inbox.
    init(_ tenant: TenantSlot, clientID: UnsafeRawBufferPointer) {
        self.init(tenant: tenant, hash: BucketHash.hash(clientID))
    }

    init(_ tenant: TenantSlot, clientID: some Sequence<UInt8>) {
        self.init(tenant: tenant, hash: BucketHash.hash(Array(clientID)))
    }

    /// A client that sends no client ID gets a new one on each connection, so its user and address
    /// identify it.
    init(_ session: SessionHandle) {
        let tenant = session.pointee.tenant
        guard session.pointee.flags.contains(.hasAssignedID), !session.pointee.windows.isStored
        else {
            self.init(tenant, clientID: session.pointee.names.clientID)
            return
        }
        self.init(tenant, clientID: [0] + Self.userAndAddress(session))
    }

    /// The key that all clients of one user and address share.
    init(originOf session: SessionHandle) {
        self.init(session.pointee.tenant, clientID: [0, 0] + Self.userAndAddress(session))
    }

    /// The key of the budget that all subscribers of a tenant share.
    init(allOf tenant: TenantSlot) { self.init(tenant: tenant, hash: 0) }

    /// A key for this subscriber together with the hash of a topic.
    func paired(with topic: UInt64) -> SubscriberKey {
        SubscriberKey(tenant: tenant, hash: hash &* 31 &+ topic)
    }

    private static func userAndAddress(_ session: SessionHandle) -> [UInt8] {
        Array(PeerName.text(session.pointee.peerAddress, 0).utf8) + [0] + session.pointee.principal
    }
}
