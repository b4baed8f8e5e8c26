/// The reasons why a worker does not read from a connection. Reading is paused while the set is not
/// empty, and each reason is removed only by the code that added it.
struct PauseReasons: OptionSet {
    let rawValue: UInt8

    /// A CONNECT, AUTH, SUBSCRIBE or UNSUBSCRIBE is in progress. Later packets must not overtake
    /// it.
    static let controlPacket = PauseReasons(rawValue: 1 << 0)
    /// The client has too many unfinished publishes. Reading resumes when one of them finishes.
    static let openPublishes = PauseReasons(rawValue: 1 << 1)
    /// The packet at the head of the input is waiting for the authorizer.
    static let authorization = PauseReasons(rawValue: 1 << 2)
    /// The client publishes while the node is short of memory.
    static let memoryPressure = PauseReasons(rawValue: 1 << 3)
    /// The client does not read the responses to its packets.
    static let outputBacklog = PauseReasons(rawValue: 1 << 4)
    /// The connection or its tenant has used up its inbound bandwidth.
    static let bandwidth = PauseReasons(rawValue: 1 << 5)
    /// The connection has used its share of the turn, or waits for a shared resource: route
    /// lookups, room in an inbox range or in the mail, or memory for a large packet.
    static let yield = PauseReasons(rawValue: 1 << 6)
    /// The PUBLISH at the head of the input waits for the will of an earlier connection.
    static let earlierWill = PauseReasons(rawValue: 1 << 7)

    /// The reasons for which a packet stays in the input, to be handled again.
    static var repeatsPacket: PauseReasons { authorization.union(earlierWill) }

    /// The reasons that can keep an acknowledgement unread for long, by no fault of the client.
    static var delaysAcknowledgements: PauseReasons {
        busy.subtracting(.outputBacklog).union(.bandwidth)
    }

    /// The reasons that arise from an earlier packet of the connection that is not finished.
    static let busy: PauseReasons = [
        .controlPacket, .openPublishes, .authorization, .memoryPressure, .outputBacklog,
        .earlierWill,
    ]
}
