/// An event about a packet other than PUBLISH.
public enum PacketEvent: Equatable, Sendable {
    case oversizePacketDropped(packetType: String, size: Int)
    case pingReq(answered: Bool)
    case subAcked(packetID: Int, filters: [String], granted: [String])
    case unsubAcked(packetID: Int, filters: [String])
    case subStalled(queuedBytes: Int, unconfirmedCount: Int)
    /// One filter of a SUBSCRIBE or UNSUBSCRIBE was rejected for a reason other than the access
    /// rules.
    case subscribeRefused(packetType: String, filter: String, code: String)

    var kind: EventKind {
        switch self {
        case .oversizePacketDropped: .oversizePacketDropped
        case .pingReq: .pingReq
        case .subAcked: .subAcked
        case .unsubAcked: .unsubAcked
        case .subStalled: .subStalled
        case .subscribeRefused: .subscribeRefused
        }
    }
}
