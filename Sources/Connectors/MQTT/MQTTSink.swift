import Base
import MQTT
import Sinks

/// The outbound direction of a bridge. Nothing is in flight between two calls of `send`, so a
/// message's packet ID is its place in the batch.
///
/// MQTT 3.1.1 refuses a message by closing the connection. After a close, the first messages
/// in flight are therefore sent singly, each after a ping, to find out whether one is the cause.
final class MQTTSink: SinkConnector {
    private static let closesMax = 3
    /// Most closes have other causes, and sending singly is slow. A later culprit closes again.
    private static let suspectsMax = 16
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
    /// How many of the next messages are sent singly.
    private var suspects = 0
    private var closes: (id: SinkMessage.ID, count: Int)?
    /// When `messagesPerSecond` allows the next message.
    private var nextSend = Instant.zero
    private var order = BridgeOrder()

    init(_ destination: MQTTDestination, _ session: RemoteSession) {
        self.destination = destination
        self.session = session
    }

    var bridge: BridgeState? { session.state }

    func maintain() throws(ConnectorFailure) { try session.maintain() }
    func close() { session.close() }

    func send(_ batch: ArraySlice<SinkMessage>) -> SendResult {
        let isSingle = suspects > 0
        let batch = batch.prefix(isSingle ? 1 : Self.batchMax)
        var progress = BatchProgress(count: batch.count)
        do {
            try session.maintain()
            let socket = try session.open()
            if isSingle { try socket.ping(session.deadline) }
            try transfer(batch, over: socket, &progress)
        } catch {
            progress.fail(error)
            if progress.pending > 0, mayBeRefusal {
                suspects = max(suspects, min(progress.pending, Self.suspectsMax))
                if isSingle, let id = batch.first?.id, countClose(at: id) == Self.closesMax {
                    progress.reject(
                        0, "\(error), \(Self.closesMax) times in response to this message",
                        .doubtful)
                    suspects = 1
                }
            }
            session.close()
        }
        let result = progress.result
        if isSingle { suspects -= result.handled }
        // The next attempt probes the broker with one message.
        if result.failure != nil { suspects = max(suspects, 1) }
        return result
    }

    private var mayBeRefusal: Bool {
        guard let socket = session.socket, socket.wasClosedByPeer else { return false }
        return socket.input.disconnect.map(Self.messageFaults.contains) ?? true
    }

    private func countClose(at id: SinkMessage.ID) -> Int {
        let count = closes?.id == id ? min((closes?.count ?? 0) + 1, Self.closesMax) : 1
        closes = (id, count)
        return count
    }

    private func transfer(
        _ batch: ArraySlice<SinkMessage>, over socket: RemoteSocket, _ progress: inout BatchProgress
    ) throws(ConnectorFailure) {
        let limits = socket.input.connack?.properties ?? ConnackProperties()
        let encoder = PublishEncoder(destination, limits, version: socket.input.version)
        let window = min(
            Int(limits.receiveMaximum), destination.receiveMaximum ?? Self.defaultWindow)
        let turnEnd = max(Deadline.now, nextSend) + Self.turnTime
        var deadline = session.deadline
        _ = socket.input.takeAcknowledgements()
        order.beginBatch(at: batch.first?.id.sequence ?? 0, of: batch.first?.id.incarnation ?? 0)
        while true {
            let mayStart = progress.canStart && (progress.started == 0 || Deadline.now < turnEnd)
            guard mayStart || progress.pending > 0 else { return }
            if let failure = socket.failure { throw failure }
            if progress.pending == 0 { deadline = deadline.renewed }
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
                        order.send(message.id.sequence, topic: topic)
                    }
                }
            }
            if !unacknowledged.isEmpty {
                try socket.ping(deadline)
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

    /// Returns the QoS with which the message was written, if it was.
    private func start(
        _ message: SinkMessage, _ encoder: PublishEncoder, _ writer: inout ByteWriter,
        _ progress: inout BatchProgress
    ) -> QoS? {
        let offset = progress.start()
        switch order.outcome(of: message.id.sequence) {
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
            let sequence = batch[batch.startIndex + offset].id.sequence
            guard code.isFailure else {
                order.accept(sequence, now: now)
                progress.confirm(offset)
                continue
            }
            let reason = "\(session.remote.address) refused a message: \(code.explanation)"
            if Self.messageFaults.contains(code) {
                order.end(sequence)
                progress.reject(offset, reason, .refused)
            } else {
                order.refuse(sequence, reason, now: now)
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
