/// The reasons why a worker does not read from a connection. Reading is paused while the set is not
/// empty, and each reason is removed only by the code that added it.
struct PauseReasons: OptionSet {
    let rawValue: UInt16

    /// A CONNECT, AUTH, SUBSCRIBE or UNSUBSCRIBE is in progress. Later packets must not overtake
    /// it.
    static let controlPacket = PauseReasons(rawValue: 1 << 0)
    /// The client's window of unacknowledged publishes is full. `completePublish` resumes reading,
    /// or `readAhead` if the client's own acknowledgements are needed first.
    static let publishWindow = PauseReasons(rawValue: 1 << 1)
    /// The packet at the head of the input is waiting for the authorizer.
    static let authorization = PauseReasons(rawValue: 1 << 2)
    /// The client publishes while the node is short of memory.
    static let memoryPressure = PauseReasons(rawValue: 1 << 3)
    /// The client does not read the responses to its packets.
    static let outputBacklog = PauseReasons(rawValue: 1 << 4)
    /// The connection or its tenant has used up its inbound bandwidth.
    static let bandwidth = PauseReasons(rawValue: 1 << 5)
    /// The PUBLISH at the head of the input waits for the will of an earlier connection.
    static let earlierWill = PauseReasons(rawValue: 1 << 6)
    /// Too many of the client's publishes wait for commits or routes. Owned by `PublishLines`.
    static let publishLine = PauseReasons(rawValue: 1 << 7)
    /// The client is far ahead of a fan-out in slices. Owned by `FanOutQueue`.
    static let fanOutQueue = PauseReasons(rawValue: 1 << 8)

    /// The connection has used its share of the turn. Owned by `InputScheduler`.
    static let turnShare = PauseReasons(rawValue: 1 << 9)
    /// Too many publishes wait for route lookups. Owned by `InputScheduler`.
    static let routeLookups = PauseReasons(rawValue: 1 << 10)
    /// An inbox range has too many pending commands, or a group's queue is being emptied. Owned by
    /// `PausedPublishers`.
    static let congestedRange = PauseReasons(rawValue: 1 << 11)
    /// Another loop or node is behind with this worker's mail. Owned by `MailBackpressure`.
    static let mailBacklog = PauseReasons(rawValue: 1 << 12)
    /// The tenant's window of inserts is full, or a message is inserted in slices. Owned by
    /// `StoredFanOuts`.
    static let storedFanOut = PauseReasons(rawValue: 1 << 13)
    /// A SUBSCRIBE or UNSUBSCRIBE waits in `WorkerServices.subscribing` or in `PacketOrder`. Owned
    /// by `ConnectionHandler+InputGates`.
    static let subscriptionChange = PauseReasons(rawValue: 1 << 14)
    /// A large packet waits in `Uploads` or in `LargePacketGate`. Owned by
    /// `ConnectionHandler+InputGates`.
    static let largePacket = PauseReasons(rawValue: 1 << 15)

    /// The reasons that their owners end with `InputScheduler.waitForTurn`.
    @inline(__always)
    static var endsWithTurn: PauseReasons {
        turnShare.union(routeLookups).union(congestedRange).union(mailBacklog).union(storedFanOut)
    }

    /// The waits for a resource that connections share. A connection has at most one of them.
    @inline(__always)
    static var yield: PauseReasons { endsWithTurn.union(subscriptionChange).union(largePacket) }

    /// The reasons that end when earlier publishes of the connection make progress.
    static var openPublishes: PauseReasons { publishWindow.union(publishLine).union(fanOutQueue) }

    /// The reasons for which a packet stays in the input, to be handled again.
    static var repeatsPacket: PauseReasons { authorization.union(earlierWill) }

    /// The reasons that can keep an acknowledgement unread for long, by no fault of the client.
    static var delaysAcknowledgements: PauseReasons {
        busy.subtracting(.outputBacklog).union(.bandwidth).union(.largePacket)
    }

    /// The reasons that arise from an earlier packet of the connection that is not finished.
    static let busy: PauseReasons = [
        .controlPacket, .publishWindow, .publishLine, .fanOutQueue, .authorization,
        .memoryPressure, .outputBacklog, .earlierWill,
    ]
}
