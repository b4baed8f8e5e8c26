import Base
import EventLoops
import TestKit
import Testing

@Suite("The queue of TLS handshakes")
struct HandshakeQueueTests {
    private let authority: TLSAuthority
    private let files: TLSCertificateFiles
    private let clientContext: TLSContext

    init() throws {
        authority = try TLSAuthority()
        files = try authority.issue("localhost", alternatives: "DNS:localhost")
        clientContext = try TLSContext.client(TLSClientOptions(authorities: authority.certificate))
    }

    /// A loop whose listener runs at most `concurrent` handshakes.
    private func rig(
        _ poller: PollerKind, concurrent: Int = 1, change: (inout LoopOptions) -> Void = { _ in }
    ) throws -> LoopRig {
        var options = TLSServerOptions(certificates: [files])
        options.handshakesMax = concurrent
        var listener = ListenerOptions.loopback
        listener.tls = TLSContextStore(try TLSContext.server(options, ticketKeys: TLSTicketKeys()))
        return try LoopRig(poller, listeners: [listener], change: change)
    }

    /// A client that has sent its ClientHello.
    private func hello(_ rig: LoopRig) throws -> TLSSocket {
        let client = try TLSSocket(rig.port, clientContext)
        client.socket.send(client.side.takeOutgoing())
        return client
    }

    /// A client that occupies a handshake until the test continues it.
    private func occupy(_ rig: LoopRig) throws -> TLSSocket {
        let client = try hello(rig)
        try #require(rig.run { rig.loop.tlsCounters.handshaking == 1 })
        return client
    }

    private func enqueue(_ count: Int, _ rig: LoopRig) throws -> [TLSSocket] {
        try (0..<count).map { _ in
            let before = rig.loop.waitingHandshakeCount
            let client = try hello(rig)
            try #require(rig.run { rig.loop.waitingHandshakeCount == before + 1 })
            return client
        }
    }

    private func pump(_ clients: [TLSSocket], _ rig: LoopRig, until isDone: () -> Bool) -> Bool {
        rig.run {
            for client in clients { client.pump() }
            return isDone()
        }
    }

    @Test(
        "handshakes above the limit wait, and complete in order of arrival",
        arguments: PollerKind.backends)
    func order(poller: PollerKind) throws {
        let rig = try rig(poller)
        var marks: [UInt8] = []
        rig.handler.onReceived = { _, bytes in
            marks += bytes
            return bytes.count
        }
        let clients = try [occupy(rig)] + enqueue(9, rig)
        for (number, client) in clients.enumerated() {
            try #require(pump([client], rig) { client.isEstablished })
            client.side.send([UInt8(number)])
            try #require(pump([client], rig) { marks.count > number })
        }
        #expect(marks == Array(0..<10))
        #expect(rig.handler.turnedAwayReasons.isEmpty)
        #expect(rig.loop.blockBytes == 0)
    }

    @Test(
        "started handshakes run oldest first, except for a backlog above the limit",
        arguments: [(TLSLimits().orderedStepsMax, [1, 2, 3, 4, 5]), (3, [5, 4, 1, 2, 3])])
    func backlog(limit: Int, expected: [Int]) {
        var limits = TLSLimits()
        limits.orderedStepsMax = limit
        var queue = HandshakeQueue(limits)
        for number in 1...5 { queue.addStarted(ConnectionID(rawValue: UInt64(number))) }
        var order: [Int] = []
        while case .started(let id)? = queue.next(canStart: { _ in true }) {
            order.append(Int(id.rawValue))
        }
        #expect(order == expected)
    }

    @Test("a turn runs only a part of many waiting handshakes", arguments: PollerKind.backends)
    func budget(poller: PollerKind) throws {
        let rig = try rig(poller, concurrent: 1000) { $0.handshakeTime = .seconds(300) }
        let clients = try (0..<120).map { _ in try hello(rig) }
        var (before, most) = (0, 0)
        let hasStartedAll = rig.run {
            most = max(most, rig.loop.tlsCounters.handshaking - before)
            before = rig.loop.tlsCounters.handshaking
            return before == clients.count
        }
        #expect(hasStartedAll)
        #expect(most < clients.count)
        #expect(pump(clients, rig) { rig.handler.open.count == clients.count })
        #expect(rig.handler.turnedAwayReasons.isEmpty)
    }

    @Test(
        "a client that hangs up while it waits costs no handshake", arguments: PollerKind.backends)
    func hangUp(poller: PollerKind) throws {
        let rig = try rig(poller) { $0.tls.waitingMax = 2 }
        let first = try occupy(rig)
        let last = try enqueue(1, rig)
        for _ in 0..<7 {
            try enqueue(1, rig)[0].socket.close()
            try #require(rig.run { rig.loop.waitingHandshakeCount == 1 })
        }
        #expect(pump([first] + last, rig) { rig.handler.open.count == 2 })
        #expect(rig.handler.turnedAwayReasons == Array(repeating: .peerClosed, count: 7))
        #expect(rig.loop.tlsCounters.handshakes == 2)
    }

    @Test(
        "[refusal W03] a handshake is refused if the queue is full or it has waited too long",
        arguments: PollerKind.backends)
    func limits(poller: PollerKind) throws {
        let rig = try rig(poller) {
            $0.tls.waitingMax = 2
            $0.tls.waitTimeMax = .seconds(1)
        }
        let clients = try [occupy(rig)] + (0..<3).map { _ in try hello(rig) }
        try #require(rig.run { rig.handler.turnedAwayReasons.count == 3 })
        let full = "too many TLS handshakes are waiting; add loops or nodes"
        let late = "the TLS handshake waited too long; add loops or nodes"
        #expect(rig.handler.turnedAwayReasons == [full, late, late].map { .handshakeFailed($0) })
        withExtendedLifetime(clients) {}
    }

    @Test("the wait does not count against the timeout", arguments: PollerKind.backends)
    func timeout(poller: PollerKind) throws {
        let rig = try rig(poller) { $0.handshakeTime = .milliseconds(300) }
        // Each silent client occupies the only handshake for a whole timeout.
        let silent = try [occupy(rig), hello(rig), hello(rig)]
        let started = rig.loop.now
        try #require(rig.run { rig.handler.turnedAwayReasons.count == 3 })
        #expect(rig.handler.turnedAwayReasons == [.timeout, .timeout, .timeout])
        #expect(rig.loop.now - started > .milliseconds(600))
        withExtendedLifetime(silent) {}
    }

    @Test(
        "data and a hangup that follow the last handshake record are delivered",
        arguments: PollerKind.backends)
    func pipelined(poller: PollerKind) throws {
        let rig = try rig(poller)
        var received: [UInt8] = []
        rig.handler.onReceived = { _, bytes in
            received += bytes
            return bytes.count
        }
        let client = try hello(rig)
        try #require(pump([client], rig) { client.isEstablished })
        client.side.send([1, 2, 3])
        client.pump()
        client.socket.endSending()
        #expect(rig.run { rig.handler.ended.count == 1 })
        #expect(received == [1, 2, 3])
    }
}
