import Base
import EventLoops

/// The handler of an HTTP listener's loop. It passes the loop's events to the connections, paces
/// accepting, and ends the loop. Confined to that loop, and bounded by `OpenConnections`.
final class HTTPListener: LoopHandler {
    /// The tokens of the listener's own timers. Any other token is the id of a connection.
    private enum Timer: UInt64 {
        case loanReview = 0
        case stop = 0xFFFF_FFFF_FFFF_FFFF
    }

    /// MQTT clients may wait this long for a descriptor that a connection has borrowed.
    private static let loanReviewInterval = Duration.milliseconds(20)
    /// How often a listener that has stopped accepting checks for room.
    private static let acceptPause = Duration.milliseconds(1)

    private let loop: EventLoop
    private let context: ClientConnection.Context
    /// The connections that have passed their PROXY header and TLS handshake.
    private var clients: [ConnectionID: ClientConnection] = [:]
    private var isLoanReviewScheduled = false
    private var isDraining = false

    init(_ loop: EventLoop, _ admission: Admission) {
        self.loop = loop
        context = ClientConnection.Context(loop, admission)
    }

    func started(_ loop: EventLoop) {}

    // MARK: Accepting

    func arrived(_ connection: ConnectionID, listener: Int, peer: PeerAddress) -> Bool {
        context.connections.add(connection, peer: peer.ip, now: loop.now)
        // A long accept queue would otherwise move by only one reserve in each `evictionSilence`.
        if context.connections.isReserved(connection), let silence = loop.silence(of: connection) {
            context.connections.countSilence(silence, of: connection, now: loop.now)
        }
        pauseIfFull(listener)
        return true
    }

    func acceptResumed(listener: Int) { pauseIfFull(listener) }

    private func pauseIfFull(_ listener: Int) {
        if !context.connections.hasRoom { loop.pauseAccepting(listener, for: Self.acceptPause) }
    }

    /// The timer runs only while the connections exceed the node's reserve. Its turn also lets the
    /// `SlotQueue` notice the slots that another listener has freed.
    private func scheduleLoanReview() {
        guard !isLoanReviewScheduled,
            context.connections.exceedsReserve || !context.slotQueue.isEmpty
        else { return }
        isLoanReviewScheduled = true
        _ = loop.schedule(at: loop.now + Self.loanReviewInterval, token: Timer.loanReview.rawValue)
    }

    func accepted(_ connection: ConnectionID, listener: Int, peer: PeerAddress, local: PeerAddress)
    {
        guard !isDraining else { return loop.close(connection, afterFlush: false) }
        clients[connection] = ClientConnection(connection, peer: peer, context)
    }

    // MARK: Connections

    func received(_ connection: ConnectionID, bytes: UnsafeMutableRawBufferPointer) -> Int {
        // A reload may have revoked the client's certificate.
        guard loop.recheckCertificate(of: connection), let client = clients[connection] else {
            return bytes.count
        }
        return client.receive(UnsafeRawBufferPointer(bytes))
    }

    func inputEnded(_ connection: ConnectionID) { clients[connection]?.endInput() }

    func outputDrained(_ connection: ConnectionID) { clients[connection]?.reviewOutput() }

    func mail(_ bytes: UnsafeRawBufferPointer, from worker: WorkerIndex) {
        for (connection, response) in context.tasks.takeFinished() {
            clients[connection]?.respond(response)
        }
    }

    func closed(_ connection: ConnectionID, reason: CloseReason) {
        clients.removeValue(forKey: connection)?.release()
    }

    func left(_ connection: ConnectionID, listener: Int) { context.connections.remove(connection) }

    func fired(_ token: UInt64) {
        switch Timer(rawValue: token) {
        case .loanReview: isLoanReviewScheduled = false
        case .stop: loop.stop()
        case nil: clients[ConnectionID(rawValue: token)]?.timerFired()
        }
    }

    func turnEnding() {
        if !context.slotQueue.isEmpty { context.slotQueue.serve(clients, now: loop.now) }
        context.connections.returnNeededDescriptors()
        scheduleLoanReview()
        for connection in context.connections.evict(now: loop.now) {
            loop.close(connection, afterFlush: false)
        }
        if isDraining, clients.isEmpty { loop.stop() }
    }

    /// Lets the requests in progress finish. A client that neither reads nor disconnects delays
    /// the stop by `AdminLimits.stopTime` at most.
    func draining() {
        isDraining = true
        for client in clients.values { client.closeAfterResponse() }
        _ = loop.schedule(at: loop.now + AdminLimits.stopTime, token: Timer.stop.rawValue)
    }
}
