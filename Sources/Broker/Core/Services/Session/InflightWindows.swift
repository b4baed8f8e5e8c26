import Base
import MQTT

/// The QoS 1 and 2 exchanges of one session that are in flight, in both directions, and the queue
/// of messages that wait for room in the outbound window.
///
/// The type is pure: it takes packet IDs and outcomes and returns verdicts. It serves all protocol
/// versions and both kinds of session. `SessionPhase` covers the rest of a connection's life cycle.
/// It lives in a `Session`, and holds no heap memory while it is idle.
///
/// The inbound window is bounded by the Receive Maximum of CONNACK, the outbound window by that of
/// the client, and the queue by the tenant's settings (`QueueLimits`).
package struct InflightWindows: ~Copyable {
    package let version: ProtocolVersion
    /// Whether the session is persistent, that is, outlives its connection. If so, its queue is in
    /// an inbox range.
    package let isStored: Bool
    /// True if no Receive Maximum was announced to the client. At the limit, the broker then stops
    /// reading from the client instead of disconnecting it.
    package var pausesAtLimit: Bool
    /// The maximum number of QoS 1 and 2 messages in flight to the client, as limited by the client
    /// [MQTT-3.3.4-7] and by its tenant.
    package var receiveMaximum: UInt16
    /// The number of a persistent session's in-flight messages that have `LeasedPacketIDs`.
    package var leasedCount: Int16 = 0
    package private(set) var inbound = InboundWindow()
    package private(set) var outbound = OutboundWindow()
    /// Messages of a transient session that wait for room in the window or in the socket.
    package private(set) var queue = MessageQueue()
    /// Declared after the queue to use its four bytes of tail padding.
    package var pacer = SendPacer()

    package init(
        version: ProtocolVersion, isStored: Bool, receiveMaximum: UInt16
    ) {
        self.version = version
        self.isStored = isStored
        pausesAtLimit = version != .v5
        self.receiveMaximum = receiveMaximum
    }

    // MARK: From the client: publishing

    /// What to do with a PUBLISH of QoS 1 or 2.
    package enum PublishVerdict: Equatable {
        /// Publish the message, and call `complete(serial)` when its outcome is known. `isLast`
        /// means that it fills the window of a client that does not know the limit, so reading
        /// pauses until an acknowledgement is sent.
        case publish(serial: UInt32, isLast: Bool)
        /// A QoS 2 duplicate whose PUBREC was already sent. Resend the PUBREC and publish nothing.
        case respondToRepeat
        /// A QoS 2 duplicate whose first copy is still in flight. Do nothing.
        case ignoreRepeat
        /// More unacknowledged publishes than CONNACK allowed [MQTT-3.3.4-7].
        case exceedsReceiveMaximum
        /// An exchange of the other QoS is using this packet ID [MQTT-2.2.1-3]. In MQTT 5.0, call
        /// `complete(serial)` with the error code, which is then sent in order. MQTT 3.x has no
        /// such code.
        case identifierInUse(serial: UInt32?)
    }

    /// Decides how to handle a PUBLISH. `limit` is the Receive Maximum that was announced to this
    /// client.
    package mutating func receivePublish(packetID: UInt16, qos: QoS, limit: Int, readAt: UInt32 = 0)
        -> PublishVerdict
    {
        if qos == .exactlyOnce, inbound.unreleased.contains(packetID) {
            return inbound.isAnswered(packetID) ? .respondToRepeat : .ignoreRepeat
        }
        if !pausesAtLimit, inbound.unacknowledgedCount >= limit { return .exceedsReceiveMaximum }
        // A QoS 1 duplicate of an in-flight QoS 1 PUBLISH is not an error; it is published again.
        let isInUse =
            qos == .atLeastOnce
            ? inbound.unreleased.contains(packetID) : inbound.isOpenQoS1(packetID)
        if isInUse {
            return .identifierInUse(
                serial: version == .v5
                    ? inbound.open(packetID: packetID, qos: qos, readAt: readAt) : nil)
        }
        guard let serial = inbound.open(packetID: packetID, qos: qos, readAt: readAt) else {
            return .ignoreRepeat
        }
        // Pause a client only for acknowledgements that the broker has yet to send. The client must
        // remain able to complete its QoS 2 exchanges.
        return .publish(serial: serial, isLast: pausesAtLimit && inbound.waitingCount >= limit)
    }

    /// How many PUBLISH packets may be handled as one batch. `limit` is as in `receivePublish`.
    /// Unless they wait for an outcome (`waits`), each is acknowledged before the next is handled.
    package func publishRoom(_ qos: QoS, limit: Int, waits: Bool) -> Int {
        let isAnswered = !waits && inbound.isEmpty
        guard !pausesAtLimit else { return isAnswered ? .max : limit - 1 - inbound.waitingCount }
        let room = limit - inbound.unacknowledgedCount
        return room > 0 && qos == .atLeastOnce && isAnswered ? .max : room
    }

    /// Opens an exchange without the checks of `receivePublish`, and returns its serial.
    package mutating func openInbound(packetID: UInt16, qos: QoS, readAt: UInt32 = 0) -> UInt32? {
        inbound.open(packetID: packetID, qos: qos, readAt: readAt)
    }

    /// Takes one publish of a batch; see `InboundWindow.pass`.
    @inline(__always)
    package mutating func passInbound(packetID: UInt16, qos: QoS, isDone: Bool, readAt: UInt32 = 0)
        -> Bool
    {
        inbound.pass(packetID: packetID, qos: qos, isDone: isDone, readAt: readAt)
    }

    /// Records the outcome of a publish. Acknowledgements still leave in the order of publishing.
    package mutating func completeInbound(_ serial: UInt32, _ reasonCode: ReasonCode) {
        inbound.complete(serial, reasonCode)
    }

    /// Removes and returns the oldest publish if its outcome is known.
    package mutating func nextAcknowledgement() -> InboundWindow.Entry? { inbound.popDone() }

    /// Frees the packet ID of a QoS 2 publish. Returns false if it was not in use.
    package mutating func releaseInbound(_ packetID: UInt16) -> Bool { inbound.release(packetID) }

    /// Restores a QoS 2 packet ID of a resumed session for which no PUBREL has arrived.
    package mutating func restoreInbound(unreleased packetID: UInt16) {
        inbound.restore(unreleased: packetID)
    }

    // MARK: From the client: acknowledging

    /// Applies consecutive acknowledgements of one type; see `OutboundWindow.advance`.
    @inline(__always)
    package mutating func advanceOutbound(
        _ packets: UnsafeRawBufferPointer, from phase: OutboundWindow.Phase,
        to next: OutboundWindow.Phase
    ) -> Int {
        outbound.advance(packets, from: phase, to: next)
    }

    /// What to do after an acknowledgement from the client.
    package enum AckVerdict: Equatable {
        /// The exchange is complete. A persistent session reports this to its inbox.
        case finished(sequence: UInt64, refused: Bool)
        /// Send PUBREL with this packet id.
        case release(sequence: UInt64)
        /// A persistent session commits the receipt of PUBREC, and then sends PUBREL.
        case commitReceived(sequence: UInt64)
        /// PUBREC for an unknown packet ID. Send PUBREL: in MQTT 5 it reports the error, and in 3.x
        /// it ends the exchange.
        case releaseUnknown
        /// The packet ID is unknown. Ignore the acknowledgement.
        case ignore
        /// The message waits for an acknowledgement of another kind: a protocol error.
        case wrongKind
    }

    package mutating func receivePuback(packetID: UInt16, reasonCode: ReasonCode) -> AckVerdict {
        guard let sequence = outbound.sequence(of: packetID) else { return .ignore }
        guard outbound.phase(of: sequence) == .awaitsPuback else { return .wrongKind }
        outbound.finish(sequence)
        return .finished(sequence: sequence, refused: reasonCode.isFailure)
    }

    package mutating func receivePubrec(packetID: UInt16, reasonCode: ReasonCode) -> AckVerdict {
        guard let sequence = outbound.sequence(of: packetID) else {
            // A PUBREC that reports a failure ends the exchange: no PUBREL follows [MQTT-4.3.3-4].
            return reasonCode.isFailure ? .ignore : .releaseUnknown
        }
        switch outbound.phase(of: sequence) {
        case .awaitsPubrec:
            if reasonCode.isFailure {
                outbound.finish(sequence)
                return .finished(sequence: sequence, refused: true)
            }
            outbound.advance(sequence, to: isStored ? .awaitsCommit : .awaitsPubcomp)
            return isStored ? .commitReceived(sequence: sequence) : .release(sequence: sequence)
        case .awaitsPubcomp: return .release(sequence: sequence)
        case .awaitsPuback: return .wrongKind
        case .awaitsCommit, .finished: return .ignore
        }
    }

    /// Called when the inbox has committed the receipt of PUBREC. Returns true if PUBREL must be
    /// sent now.
    package mutating func completeReceived(_ sequence: UInt64) -> Bool {
        guard outbound.phase(of: sequence) == .awaitsCommit else { return false }
        outbound.advance(sequence, to: .awaitsPubcomp)
        return true
    }

    package mutating func receivePubcomp(packetID: UInt16) -> AckVerdict {
        guard let sequence = outbound.sequence(of: packetID) else { return .ignore }
        guard outbound.phase(of: sequence) == .awaitsPubcomp else { return .wrongKind }
        outbound.finish(sequence)
        return .finished(sequence: sequence, refused: false)
    }

    // MARK: To the client

    /// Whether a QoS 1 or 2 message may be sent now.
    package var hasSendQuota: Bool {
        openCount < Int(receiveMaximum) && outbound.hasRoom(for: outbound.next)
            && pacer.hasRoom(open: openCount)
    }

    /// The number of QoS 1 and 2 messages in flight to the client.
    @inline(__always)
    package var openCount: Int { outbound.inFlight &+ Int(leasedCount) }

    /// Tells the pacer that the client has completed `count` messages, which `openCount` no longer
    /// includes.
    package mutating func recordFinished(_ count: Int, now: Instant) {
        pacer.recordAcknowledged(count, open: openCount, now: now)
    }

    /// How many QoS 1 or 2 messages may be sent now. It is 0 while other messages are queued.
    package var sendRoom: Int {
        guard queue.isEmpty, pacer.hasRoom(open: openCount) else { return 0 }
        return min(
            Int(receiveMaximum) - outbound.inFlight - Int(leasedCount), outbound.room)
    }

    /// Allocates consecutive packet IDs for `count` messages of a transient session and returns the
    /// first.
    package mutating func openOutbound(_ qos: QoS, count: Int) -> UInt16 {
        outbound.open(count: count, qos == .atLeastOnce ? .awaitsPuback : .awaitsPubrec)
    }

    /// Allocates the next packet ID for a message of a transient session.
    package mutating func openOutbound(_ qos: QoS) -> UInt16 {
        let sequence = outbound.next
        outbound.open(sequence, qos == .atLeastOnce ? .awaitsPuback : .awaitsPubrec)
        return OutboundWindow.packetID(of: sequence)
    }

    /// Opens the exchange of a persistent session's message, whose inbox has chosen the sequence.
    package mutating func openOutbound(_ sequence: UInt64, _ phase: OutboundWindow.Phase) {
        outbound.open(sequence, phase)
    }

    // MARK: The queue

    package mutating func enqueue(_ message: QueuedMessage) { queue.append(message) }

    /// The queue must not be empty.
    package mutating func dequeue() -> QueuedMessage { queue.removeFirst() }
}
