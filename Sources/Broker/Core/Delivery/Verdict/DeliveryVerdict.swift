/// Whether a session gets a message; see `Deliverer.verdict`.
enum DeliveryVerdict {
    case send(DeliveryPermit)
    case wait(Obstacle)
    case refuse(Refusal)

    /// What a message waits for.
    enum Obstacle {
        /// CONNACK, or room in the send window or the output.
        case room
        /// The authorizer's review of a resumed session.
        case review
    }

    /// Why a session does not get a message.
    enum Refusal {
        /// The rules no longer let the client be connected, and it is about to be disconnected.
        case loginRevoked
        case outsideMountPoint
        /// The rules or the authorizer deny the topic.
        case denied
        /// The rules deny the stream that the message was replayed from.
        case streamDenied
        case expired
        /// The packet would exceed the client's Maximum Packet Size.
        case tooLarge
        /// The tenant has used up its fan-out bytes for this second.
        case fanOutLimit
        /// The message has QoS 0, and the client is too far behind.
        case slowConsumer

        /// Whether the client may not read the message. A group then tries another member.
        var deniesAccess: Bool {
            switch self {
            case .loginRevoked, .outsideMountPoint, .denied, .streamDenied: true
            case .expired, .tooLarge, .fanOutLimit, .slowConsumer: false
            }
        }
    }

    /// The refusal, if the client may not read the message.
    @inline(__always)
    var denial: Refusal? {
        guard case .refuse(let refusal) = self, refusal.deniesAccess else { return nil }
        return refusal
    }
}
