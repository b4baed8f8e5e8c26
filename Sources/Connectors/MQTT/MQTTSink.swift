import Base
import MQTT
import Sinks

/// The outbound direction of a bridge. Nothing is in flight between two calls of `send`, so a
/// message's packet ID is its place in the batch.
///
/// Many brokers refuse a message by closing the connection, so `send` reconnects at once after a
/// close. If that succeeds, the batch counts as refused, and its caller halves it. Its first
/// unconfirmed message is the likeliest cause, and goes alone, as `CloseTrial` directs.
final class MQTTSink: SinkConnector {
    /// If nothing is sent for this long, the suspects of a close have expired or been removed.
    private static let suspicionTime = Duration.seconds(5)
    private static let defaultWindow = 1_024
    /// `send` starts no message after this time, so that the others are acknowledged locally.
    private static let turnTime = Duration.milliseconds(500)
    /// Less than the number of packet IDs.
    private static let batchMax = 32_768
    /// The reason codes that blame the message, and not the broker's state.
    private static let messageFaults: [ReasonCode] = [
        .notAuthorized, .topicNameInvalid, .payloadFormatInvalid, .packetTooLarge,
        .malformedPacket, .protocolError, .retainNotSupported,
    ]

    private let destination: MQTTDestination
    private let session: RemoteSession
    /// Whether the next message goes alone, after a ping.
    private var sendsAlone = false
    private var trial = CloseTrial()
    /// The last message that was in flight at a close whose cause is not known yet.
    private var lastSuspect: UInt64?
    private var lastSend = Instant.zero
    /// When `messagesPerSecond` allows the next message.
    private var nextSend = Instant.zero
    private var order = BridgeOrder()

    init(_ destination: MQTTDestination, _ session: RemoteSession) {
        self.destination = destination
        self.session = session
    }

    var bridge: BridgeState? { session.state }

    func maintain() throws(ConnectorFailure) {
        if Deadline.now - lastSend > Self.suspicionTime { endSuspicion(wasRefusal: false) }
        try session.maintain()
    }

    func close() { session.close() }

    func send(_ batch: ArraySlice<SinkMessage>) -> SendResult {
        defer { lastSend = Deadline.now }
        while true {
            let part = batch.prefix(sendsAlone ? 1 : Self.batchMax)
            let result = attempt(part)
            record(result, of: part)
            // The caller would blame a single message for one close.
            guard part.count == 1, result.failure?.kind == .message else { return result }
        }
    }

    private func attempt(_ batch: ArraySlice<SinkMessage>) -> SendResult {
        var progress = BatchProgress(count: batch.count)
        let start = Deadline.now
        do {
            let socket = try checkedSocket()
            try transfer(batch, over: socket, &progress)
            // Some brokers close the connection after a PUBACK with a failure code.
            if progress.hasRefusal { try socket.ping(session.deadline, .oneMessage) }
            sendsAlone = progress.failure != nil
        } catch {
            if progress.started > 0, let socket = session.socket, mayBeRefusal(socket) {
                readAcknowledgements(socket, of: batch, &progress)
                handleClose(error, of: batch, after: Deadline.now - start, &progress)
            } else {
                progress.fail(error)
                session.close()
            }
            sendsAlone = true
            // A refusal without a close does not explain an earlier close.
            if progress.hasRefusal { endSuspicion(wasRefusal: true) }
        }
        return progress.result
    }

    /// Replaces a connection that the broker has closed since the last batch.
    private func checkedSocket() throws(ConnectorFailure) -> RemoteSocket {
        let isOld = session.socket != nil && !trial.isOngoing
        let socket = try session.open()
        do {
            let idleEnd = Deadline.now + min(trial.idleTime, session.remote.timeout)
            repeat {
                try session.maintain(waiting: session.deadline.slice(until: idleEnd))
            } while Deadline.now < idleEnd
            if sendsAlone { try socket.ping(session.deadline, .wholeBacklog) }
            return socket
        } catch {
            trial.recordBreak()
            guard isOld, mayBeRefusal(socket) else { throw error }
            session.close()
            return try checkedSocket()
        }
    }

    private func mayBeRefusal(_ socket: RemoteSocket) -> Bool {
        socket.wasClosedByPeer && socket.input.disconnect.map(Self.messageFaults.contains) != false
    }

    private func handleClose(
        _ cause: ConnectorFailure, of batch: ArraySlice<SinkMessage>, after time: Duration,
        _ progress: inout BatchProgress
    ) {
        let last = batch[batch.startIndex + progress.started - 1]
        lastSuspect = lastSuspect ?? last.position
        if sendsAlone, progress.pending > 0,
            let evidence = trial.recordClose(at: last, after: time, now: Deadline.now)
        {
            progress.reject(0, "\(cause), several times in response to this message", evidence)
        }
        do {
            try session.reopen(after: trial.pause)
            if progress.failure == nil { progress.fail(ConnectorFailure(.message, cause.reason)) }
        } catch {
            progress.fail(error)
        }
    }

    private func record(_ result: SendResult, of batch: ArraySlice<SinkMessage>) {
        let handled = batch.prefix(result.handled)
        guard let last = handled.last else { return }
        // All before the first rejection were accepted.
        trial.end(accepting: handled.prefix(result.rejections.first?.offset ?? .max))
        if let lastSuspect, last.position >= lastSuspect { endSuspicion(wasRefusal: false) }
    }

    private func endSuspicion(wasRefusal: Bool) {
        lastSuspect = nil
        session.explainReopening(wasRefusal: wasRefusal)
    }

    private func transfer(
        _ batch: ArraySlice<SinkMessage>, over socket: RemoteSocket, _ progress: inout BatchProgress
    ) throws(ConnectorFailure) {
        let limits = socket.input.connack?.properties ?? ConnackProperties()
        let encoder = PublishEncoder(destination, limits, version: socket.input.version)
        let window = try awaitWindow(socket, limits)
        let turnEnd = max(Deadline.now, nextSend) + Self.turnTime
        var deadline = session.deadline
        _ = socket.input.takeAcknowledgements()
        // The positions in a sink for all tenants go on from one tenant's queue to the next.
        let incarnation = batch.first?.id.tenant == nil ? batch.first?.id.incarnation : nil
        order.beginBatch(at: batch.first?.position ?? 0, of: incarnation ?? 0)
        while true {
            let mayStart = progress.canStart && (progress.started == 0 || Deadline.now < turnEnd)
            guard mayStart || progress.pending > 0 else { return }
            if let failure = socket.failure { throw failure }
            if progress.pending == 0 { deadline = deadline.renewed }
            socket.renewWhileMoving(&deadline, .oneMessage)
            var hasRoom = mayStart
            var unacknowledged: [Int] = []
            socket.write { writer in
                while hasRoom, progress.canStart {
                    let message = batch[batch.startIndex + progress.started]
                    let topic = BucketHash.hash(message.topic)
                    hasRoom = progress.pending < window && order.hasRoom(for: topic)
                    guard hasRoom, takeRateToken() else { break }
                    let qos = start(message, encoder, &writer, &progress)
                    if qos == .atMostOnce { unacknowledged.append(progress.started - 1) }
                    if qos == .atLeastOnce, encoder.mayBeRefused {
                        order.send(message.position, topic: topic)
                    }
                }
            }
            if !unacknowledged.isEmpty {
                try socket.ping(deadline, .oneMessage)
                for offset in unacknowledged { progress.confirm(offset) }
                readAcknowledgements(socket, of: batch, &progress)
                deadline = deadline.renewed
            }
            var pause = progress.pending > 0 ? Duration.milliseconds(try deadline.slice()) : .zero
            if hasRoom, progress.canStart {
                pause = min(nextSend - Deadline.now, .milliseconds(try deadline.slice()))
            }
            socket.turn(waiting: pause, needsResponse: true)
            let before = progress.pending
            readAcknowledgements(socket, of: batch, &progress)
            if progress.pending < before { deadline = deadline.renewed }
        }
    }

    /// The messages of a batch that may be in flight beside the bridge's state message.
    private func awaitWindow(_ socket: RemoteSocket, _ limits: ConnackProperties)
        throws(ConnectorFailure) -> Int
    {
        let most = min(Int(limits.receiveMaximum), destination.receiveMaximum ?? Self.defaultWindow)
        var window: Int { socket.input.pendingStateID == nil ? most : most - 1 }
        try socket.wait(session.deadline, .oneMessage) { window > 0 }
        return window
    }

    /// Returns the QoS with which the message was written, if it was.
    private func start(
        _ message: SinkMessage, _ encoder: PublishEncoder, _ writer: inout ByteWriter,
        _ progress: inout BatchProgress
    ) -> QoS? {
        let offset = progress.start()
        switch order.outcome(of: message.position) {
        case .accepted: progress.confirm(offset)
        case .overtaken(let reason):
            progress.reject(offset, reason + ", and accepted a later one of its topic")
        case nil:
            do {
                return try encoder.encode(message, packetID: UInt16(offset + 1), into: &writer)
            } catch {
                progress.reject(offset, error.reason)
            }
        }
        return nil
    }

    private func readAcknowledgements(
        _ socket: RemoteSocket, of batch: ArraySlice<SinkMessage>, _ progress: inout BatchProgress
    ) {
        let now = Deadline.now
        for (packetID, code) in socket.input.takeAcknowledgements() {
            let offset = Int(packetID) - 1
            guard (0..<batch.count).contains(offset) else { continue }
            let position = batch[batch.startIndex + offset].position
            guard code.isFailure else {
                order.accept(position, now: now)
                progress.confirm(offset)
                continue
            }
            let reason = "\(session.remote.address) refused a message: \(code.explanation)"
            if Self.messageFaults.contains(code) {
                order.end(position)
                progress.reject(offset, reason, .refused)
            } else {
                order.refuse(position, reason, now: now)
                progress.fail(ConnectorFailure(.temporary, reason), at: offset)
            }
        }
    }

    /// Spaces messages evenly. A late wake-up is made up for, up to two milliseconds.
    private func takeRateToken() -> Bool {
        guard let rate = destination.messagesPerSecond else { return true }
        let now = Deadline.now
        guard nextSend <= now else { return false }
        nextSend = max(nextSend, now + .milliseconds(-2)) + .nanoseconds(1_000_000_000 / rate)
        return true
    }
}
