import Base
import Policy

/// The flow control of one connection: its receive and send windows, and its output.
extension Session {
    // MARK: Windows

    /// Sets the receive and send windows of a connection that has become live.
    mutating func adoptLimits(_ settings: inout TenantSettings) {
        agreed.packetBytesMax = UInt32(clamping: settings.packetBytesMax)
        agreed.topicAliasMax = UInt16(clamping: settings.topicAliasMax)
        let isUnlimited = settings.receiveMaximum == 0
        agreed.receiveMaximum = UInt16(
            clamping: isUnlimited ? WorkerLimits.openPublishesMax : settings.receiveMaximum)
        if isUnlimited { windows.pausesAtLimit = true }
        setPacing(windowMin: settings.sendWindowMin)
    }

    /// Decides whether deliveries to the client are paced. A client that sets Receive Maximum is
    /// not paced: it gets that many messages at once. Neither is a member of a shared group,
    /// because messages that do not fit its window go to other members.
    mutating func setPacing(windowMin: Int) {
        let isPaced = agreed.clientReceiveMaximum == .max && cold?.share == nil
        windows.pacer.messagesMin = isPaced ? UInt16(clamping: windowMin) : .max
    }

    /// The number of unacknowledged publishes that the client may have in flight.
    @inline(__always)
    var receiveLimit: Int { Int(flags.contains(.readsAhead) ? .max : agreed.receiveMaximum) }

    /// Whether the connection is not read because its window of publishes is full.
    var isPausedAtWindow: Bool {
        pause.isFor(.publishWindow) && !flags.contains(.readsAhead)
            && windows.inbound.waitingCount >= receiveLimit
    }

    // MARK: Output

    /// Whether writing must stop, because the client has not read its pending output or its
    /// bandwidth is exhausted.
    @inline(__always)
    var isOutputFull: Bool { !flags.isDisjoint(with: [.outputFull, .outputHeld]) }

    /// Under a bandwidth limit, QoS 0 is queued while output is throttled or other messages are
    /// already queued.
    @inline(__always)
    var mustQueueQoS0: Bool {
        flags.contains(.metersOutput) && (flags.contains(.outputHeld) || !windows.queue.isEmpty)
    }

    /// Extra bytes allowed above the usual output limits, so that one large message does not make a
    /// client a slow consumer.
    var outputAllowance: Int { Int(cold?.outputAllowance ?? 0) }
}
