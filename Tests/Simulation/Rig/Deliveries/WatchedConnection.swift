import MQTT

/// What `DeliveryChecker` knows about one connection of a `RigClient`.
final class WatchedConnection {
    let node: Int
    let restartCount: Int
    let user: String
    /// Whether its tenant was deleted, with its purge finished, when its CONNECT was sent.
    var followsDeletion = false
    let isClean: Bool
    let properties: ConnectProperties
    /// The revisions of its node between which its CONNECT was handled.
    let firstRevision: UInt64
    var connackRevision = UInt64.max
    /// How often the callback had allowed the client a subscription before this connection.
    let earlierGrants: Int
    /// The packet IDs that count against its Receive Maximum.
    private var inFlight: Set<UInt16> = []
    /// Those that it has acknowledged since its last read. The server cannot have known of them
    /// when it wrote what was read.
    private var released: [UInt16] = []

    init(
        _ packet: ConnectPacket, user: String, to worker: Int, of rig: Rig, earlierGrants: Int
    ) {
        node = rig.node(of: worker)
        restartCount = rig.restartCount(of: worker)
        self.user = user
        properties = packet.version == .v5 ? packet.properties : ConnectProperties()
        isClean = packet.version == .v5 ? properties.sessionExpiryInterval == 0 : packet.cleanStart
        // A worker takes new settings at the end of a turn.
        firstRevision = rig.rigWorkers[worker].port.earlierTurn.revision
        self.earlierGrants = earlierGrants
    }

    func beginRead() {
        inFlight.subtract(released)
        released.removeAll(keepingCapacity: true)
    }

    /// Returns whether the message is within the Receive Maximum.
    func admits(_ packetID: UInt16) -> Bool {
        inFlight.insert(packetID)
        return inFlight.count <= properties.receiveMaximum
    }

    func release(_ packetID: UInt16) { released.append(packetID) }
}
