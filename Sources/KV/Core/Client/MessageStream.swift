import Base

/// The sender's side of the unlogged messages from one worker to one range.
///
/// Messages are numbered, and the host accepts only the next number, and only as the range's
/// leader. It returns every other message. After one refusal, all later messages therefore come
/// back too, and can go to the next leader in their order. An accepted message has no response.
/// A *marker* is an empty message, to which the host always responds.
///
/// ```
///   closed --marker 0--> opening --accepted--> open --refusal or new leader--> closing
///     ^                     |                                                     |
///     +------refused--------+------------- the last marker has returned ----------+
/// ```
/// New messages are held unless the stream is open. Owned by `UnloggedMessages`, which bounds them.
package final class MessageStream {
    enum State { case closed, opening, open, closing }

    /// A message that waits for a leader.
    struct Held {
        var key: [UInt8]
        var body: [UInt8]
        /// The tenant that it counts against. Nil for a returned message.
        var tenant: Int32?
        /// The number under which it was returned.
        var number: UInt64 = 0

        var byteCount: Int { body.count + RangeLimits.heldMessageOverhead }
    }

    let range: RangeID
    let boundaryVersion: UInt64
    let bounds: KeyBounds
    /// The first eight bytes of the start key.
    let prefix: UInt64
    private(set) var state = State.closed
    private(set) var target: WorkerAddress?
    /// The leader's term in the range map when `target` was chosen.
    private(set) var term: UInt64 = 0
    /// When a marker times out, or when a closed stream is next opened.
    private(set) var deadline = Instant.distantFuture
    /// Since when messages have been held. Nil while the stream is open or unused.
    private var blockedSince: Instant?
    /// The attempts since the stream was last open.
    private var attempts = 0
    /// The last serial that was sent.
    private var serial: MachineMessage.Serial
    /// The number of the last marker that was accepted.
    private var confirmed: UInt64 = 0
    /// The number of the marker that `requestConfirmation` waits for; `max` until it is sent.
    private var awaited: UInt64?
    private var held: [Held] = []
    private var returned: [Held] = []

    init(_ descriptor: RangeDescriptor, epoch: LivenessEpoch) {
        range = descriptor.id
        boundaryVersion = descriptor.boundaryVersion
        bounds = descriptor.bounds
        prefix = descriptor.bounds.start.withUnsafeBytes { KeyOrder.prefix($0) }
        serial = MachineMessage.Serial(epoch: epoch, number: 0)
    }

    /// The stream to one part of a closed stream's range, which has been split.
    convenience init(_ descriptor: RangeDescriptor, partOf whole: MessageStream) {
        self.init(descriptor, epoch: whole.serial.epoch)
        (blockedSince, awaited) = (whole.blockedSince, whole.awaited)
    }

    /// The worker that gets a message now, or nil if the message would be held.
    package var destination: WorkerAddress? { state == .open ? target : nil }

    var isConfirming: Bool { awaited != nil }

    /// Whether the range has had no leader for so long that its messages are dropped.
    func isStalled(at now: Instant) -> Bool {
        blockedSince.map { $0 + RangeLimits.heldMessageTimeMax <= now } ?? false
    }

    func hasSent(_ other: MachineMessage.Serial) -> Bool {
        state != .closed && other.isInStream(of: serial)
    }

    // MARK: Sending

    func send(_ body: UnsafeRawBufferPointer, key: RawSpan, _ sendBuffer: SendBuffer) {
        guard let target else { return }
        serial.number &+= 1
        sendBuffer.send(.inboxUnlogged, to: target) { writer in
            MachineMessage.encodeHead(
                range: range, boundaryVersion: boundaryVersion, key: key, serial: serial,
                into: &writer)
            writer.append(body)
        }
    }

    private func sendMarker(_ sendBuffer: SendBuffer) {
        bounds.start.withRawSpan {
            send(UnsafeRawBufferPointer(start: nil, count: 0), key: $0, sendBuffer)
        }
    }

    func hold(_ message: Held, now: Instant) {
        if message.number == 0 { held.append(message) } else { returned.append(message) }
        blockedSince = blockedSince ?? now
        if state == .closed, deadline == .distantFuture { deadline = now }
    }

    func takeHeld() -> [Held] {
        defer { held = [] }
        return held
    }

    /// Sets `isConfirming` until every message so far has been accepted, dropped or lost.
    func requestConfirmation(_ sendBuffer: SendBuffer) {
        if state == .open, serial.number != confirmed {
            sendMarker(sendBuffer)
            awaited = serial.number
        } else if state == .closing || !held.isEmpty {
            awaited = .max
        }
    }

    func recordAccepted(_ marker: UInt64) {
        confirmed = marker
        if let awaited, marker >= awaited { self.awaited = nil }
    }

    func isLastSent(_ number: UInt64) -> Bool { number == serial.number }

    // MARK: Changes of state

    /// `attempt` must differ from that of the worker's other streams.
    func beginOpening(
        to leader: WorkerAddress, term: UInt64, attempt: UInt32, _ sendBuffer: SendBuffer,
        now: Instant
    ) {
        (state, target, self.term) = (.opening, leader, term)
        deadline = now + RangeLimits.streamMarkerTimeout
        serial.number = MachineMessage.Serial.firstNumber(ofStream: attempt) - 1
        sendMarker(sendBuffer)
    }

    /// Sends the held messages, and returns them.
    func open(_ sendBuffer: SendBuffer) -> [Held] {
        (state, deadline, blockedSince, attempts) = (.open, .distantFuture, nil, 0)
        for message in held {
            message.body.withUnsafeBytes { body in
                message.key.withRawSpan { send(body, key: $0, sendBuffer) }
            }
        }
        if awaited.take() != nil { requestConfirmation(sendBuffer) }
        return takeHeld()
    }

    func beginClosing(_ sendBuffer: SendBuffer, now: Instant) {
        (state, deadline) = (.closing, now + RangeLimits.streamMarkerTimeout)
        if awaited != nil { awaited = .max }
        sendMarker(sendBuffer)
    }

    /// Ends the attempt. The next one goes to `hint` if there is one. Messages that the target has
    /// not returned are never sent again, because it may have delivered them.
    func close(hint: WorkerAddress?, now: Instant) {
        // A host returns a message ahead of its queue if that is full.
        if !returned.isEmpty { held = returned.sorted { $0.number < $1.number } + held }
        returned = []
        (state, target) = (.closed, hint)
        if awaited != nil { awaited = held.isEmpty ? nil : .max }
        let pause = RangeLimits.streamRetryStep * max(attempts - 1, 0)
        attempts += 1
        deadline =
            blockedSince == nil
            ? .distantFuture : now + min(pause, RangeLimits.refusedRetryAfterMax)
    }
}
