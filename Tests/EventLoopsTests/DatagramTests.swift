import Base
import EventLoops
import Testing

@Suite("Datagrams")
struct DatagramTests {
    private static let any = PeerAddress(.v4Loopback, port: 0)

    @Test(
        "each datagram arrives intact with its source address",
        arguments: PollerKind.backends)
    func echo(poller: PollerKind) throws {
        let rig = try LoopRig(poller, listeners: [])
        let first = try rig.loop.openDatagrams(Self.any)
        let second = try rig.loop.openDatagrams(Self.any)
        let datagrams: [[UInt8]] = [[1, 2, 3], [9], [UInt8](repeating: 7, count: 1_400)]
        for datagram in datagrams {
            let isSent = datagram.withUnsafeBytes {
                rig.loop.sendDatagram($0, to: second.address, on: first.socket)
            }
            #expect(isSent)
        }
        rig.run { rig.handler.datagrams.count == datagrams.count }
        #expect(rig.handler.datagrams.map(\.bytes) == datagrams)
        #expect(rig.handler.datagrams.allSatisfy { $0.from == first.address })
        #expect(rig.handler.datagrams.allSatisfy { $0.socket == second.socket })
        #expect(rig.loop.counters.datagramsIn == 3)
        #expect(rig.loop.counters.datagramsOut == 3)
    }

    @Test(
        "a burst is read in batches, without waiting for another poller event",
        arguments: PollerKind.backends)
    func batch(poller: PollerKind) throws {
        let rig = try LoopRig(poller, listeners: []) { $0.datagramsPerTurn = 4 }
        let (socket, address) = try rig.loop.openDatagrams(Self.any)
        for round in 0..<3 {
            for number in UInt8(0)..<50 {
                [number].withUnsafeBytes { _ = rig.loop.sendDatagram($0, to: address, on: socket) }
            }
            var longest = 0
            var before = rig.handler.datagrams.count
            rig.run {
                longest = max(longest, rig.handler.datagrams.count - before)
                before = rig.handler.datagrams.count
                return before == 50 * (round + 1)
            }
            // One turn can read two batches: one left over from the previous turn and one for a new
            // event.
            #expect(longest <= 8)
        }
        #expect(rig.handler.datagrams.suffix(50).map(\.bytes) == (UInt8(0)..<50).map { [$0] })
    }

    @Test("an oversized datagram is dropped and counted", arguments: PollerKind.backends)
    func oversize(poller: PollerKind) throws {
        let rig = try LoopRig(poller, listeners: []) { $0.datagramBytesMax = 100 }
        let (socket, address) = try rig.loop.openDatagrams(Self.any)
        for size in [101, 5_000, 100] {
            [UInt8](repeating: 1, count: size).withUnsafeBytes {
                _ = rig.loop.sendDatagram($0, to: address, on: socket)
            }
        }
        rig.run { !rig.handler.datagrams.isEmpty }
        #expect(rig.handler.datagrams.map(\.bytes.count) == [100])
        #expect(rig.loop.counters.datagramsOversize == 2)
    }

    @Test(
        "sending to an unreachable address loses only that datagram",
        arguments: PollerKind.backends)
    func nowhere(poller: PollerKind) throws {
        let rig = try LoopRig(poller, listeners: [])
        let (socket, address) = try rig.loop.openDatagrams(Self.any)
        let addresses = [
            PeerAddress(.v4Loopback, port: 0), PeerAddress(.v6Loopback, port: 9),
            PeerAddress(IPAddress(v4: .max), port: 9),
            PeerAddress(IPAddress(high: 0xFE80 << 48, low: 1), port: 9), .unix,
        ]
        for address in addresses {
            [1].withUnsafeBytes { _ = rig.loop.sendDatagram($0, to: address, on: socket) }
        }
        // No socket is bound to that port. The kernel may store the resulting error on the sending
        // socket.
        let gone = try rig.loop.openDatagrams(Self.any).address
        for address in [PeerAddress(gone.address, port: gone.port ^ 1), address] {
            [2].withUnsafeBytes { _ = rig.loop.sendDatagram($0, to: address, on: socket) }
        }
        rig.run { !rig.handler.datagrams.isEmpty }
        #expect(rig.handler.datagrams.map(\.bytes).last?.first == 2)
    }

    @Test(
        "opening a datagram socket fails on a port in use or beyond the socket limit",
        arguments: PollerKind.backends)
    func bounds(poller: PollerKind) throws {
        let rig = try LoopRig(poller, listeners: []) { $0.datagramSocketsMax = 2 }
        let address = try rig.loop.openDatagrams(Self.any).address
        #expect(throws: LoopError.self) { try rig.loop.openDatagrams(address) }
        _ = try rig.loop.openDatagrams(Self.any)
        #expect(throws: LoopError.self) { try rig.loop.openDatagrams(Self.any) }
    }

    @Test("a listener may be opened on a running loop", arguments: PollerKind.backends)
    func lateListener(poller: PollerKind) throws {
        let rig = try LoopRig(poller, listeners: [])
        rig.turn(2)
        var bound = try BoundListener(.loopback, copies: 1)
        try bound.open()
        let number = rig.loop.open(bound)
        let result = rig.loop.connect(to: bound.address, ConnectOptions())
        guard case .started = result else {
            Issue.record("\(result)")
            return
        }
        rig.run { rig.handler.peers.count == 1 && rig.handler.connected.count == 1 }
        #expect(rig.handler.peers.first?.listener == number)
    }

    @Test("a host lookup returns addresses or a failure with a description")
    func lookup() throws {
        let found = try HostLookup.addresses(of: "localhost").get()
        #expect(found.contains { $0.isLoopback })
        #expect(try HostLookup.addresses(of: "192.0.2.7").get() == [IPAddress(v4: 0xC000_0207)])
        guard case .failure(let failure) = HostLookup.addresses(of: "no such host.invalid") else {
            Issue.record("an invalid host name was resolved")
            return
        }
        #expect(!failure.description.isEmpty)
    }
}
