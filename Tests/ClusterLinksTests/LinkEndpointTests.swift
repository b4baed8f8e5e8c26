import Base
import Cluster
import EventLoops
import TestKit
import Testing

@Suite("Links over sockets")
struct LinkEndpointTests {
    /// One frame of mail.
    private func block(_ number: Int, _ count: Int) -> [UInt8] {
        let body = [9] + (0..<count).map { UInt8(truncatingIfNeeded: $0 &+ number) }
        return BlockChecker.encode([UInt64(body.count) << 32], 0).prefix(4) + body
    }

    @Test("blocks from every loop reach every loop in order", arguments: PollerKind.backends)
    func allToAll(poller: PollerKind) throws {
        let rig = try LinkRig(poller)
        rig.meet()
        let sizes = [0, 1, 700, 5000, 300_000, 3_000_000, 20]
        for node in rig.nodes {
            let other = rig.nodes.first { $0 !== node }!
            for handler in node.handlers {
                for (number, size) in sizes.enumerated() {
                    for worker in 0..<3 {
                        #expect(
                            handler.send(block(number, size), to: other.address(worker)) == .taken)
                    }
                }
            }
        }
        let handlers = rig.nodes.flatMap(\.handlers)
        rig.run {
            handlers.allSatisfy { $0.blocks.count == 3 * sizes.count && $0.links.backlog == 0 }
        }
        for node in rig.nodes {
            let other = rig.nodes.first { $0 !== node }!
            for handler in node.handlers {
                for worker in 0..<3 {
                    let got = handler.blocks.filter { $0.from == other.address(worker) }.map(
                        \.bytes)
                    #expect(got == sizes.enumerated().map { block($0, $1) })
                }
                #expect(handler.events == [.reachable(other.id, LivenessEpoch(1))])
                #expect(handler.links.backlog == 0)
                #expect(handler.otherMail.isEmpty)
            }
        }
    }

    @Test(
        "a peer's restart is reported before its first block is delivered",
        arguments: PollerKind.backends)
    func newLife(poller: PollerKind) throws {
        let rig = try LinkRig(poller) {
            $0.retryMax = .milliseconds(20)
            $0.unknownRetryMax = .milliseconds(20)
        }
        rig.meet()
        let first = rig.nodes[0].handlers[0]
        _ = first.send([1], to: rig.nodes[1].address(0))
        rig.run { rig.nodes[1].handlers[0].blocks.count == 1 }
        let old = rig.nodes[1]
        old.shutDown()
        _ = first.send([2], to: old.address(0))
        rig.run { first.events.count == 2 }
        let fresh = try LinkRig.Node(
            2, life: 2, poller, cluster: LinkRig.cluster, options: old.options, port: old.port)
        rig.nodes[1] = fresh
        fresh.addPeer(rig.nodes[0])
        _ = fresh.handlers[1].send([3], to: rig.nodes[0].address(0))
        var eventsAtBlock = 0
        first.onBlock = { _, _ in eventsAtBlock = first.events.count }
        rig.run { first.blocks.count == 1 && first.events.count == 4 }
        #expect(first.events.contains(.ended(old.id, LivenessEpoch(1))))
        #expect(first.events.last == .reachable(old.id, LivenessEpoch(2)))
        #expect(eventsAtBlock >= 3)
        #expect(first.send([4], to: fresh.address(0)) == .taken)
        rig.run { !fresh.handlers[0].blocks.isEmpty }
        #expect(fresh.handlers[0].blocks.map(\.bytes) == [[4]])
    }

    @Test("blocks sent after a peer's new epoch is known wait for the new process")
    func knownLife() throws {
        let rig = try LinkRig(.epoll) { $0.retryMax = .milliseconds(20) }
        rig.meet()
        let first = rig.nodes[0].handlers[0]
        let old = rig.nodes[1]
        _ = first.send([1], to: old.address(0))
        rig.run { old.handlers[0].blocks.count == 1 && first.links.backlog == 0 }
        old.shutDown()
        rig.run { first.events.count == 2 }
        _ = first.send([2], to: old.address(0))
        first.links.meet(old.id, LivenessEpoch(2))
        #expect(first.events.last == .ended(old.id, LivenessEpoch(1)))
        #expect(first.links.backlog == 0)
        #expect(first.send([3], to: old.address(0)) == .taken)
        let fresh = try LinkRig.Node(
            2, life: 2, .epoll, cluster: LinkRig.cluster, options: old.options, port: old.port)
        rig.nodes[1] = fresh
        fresh.addPeer(rig.nodes[0])
        rig.run { !fresh.handlers[0].blocks.isEmpty && first.links.backlog == 0 }
        #expect(fresh.handlers[0].blocks.map(\.bytes) == [[3]])
    }

    @Test("a node that restarts with its old incarnation can still communicate")
    func sameIncarnation() throws {
        let rig = try LinkRig(.epoll)
        rig.meet()
        let first = rig.nodes[0].handlers[0]
        let old = rig.nodes[1]
        _ = first.send([1], to: old.address(0))
        _ = old.handlers[0].send([2], to: rig.nodes[0].address(0))
        rig.run { first.links.backlog == 0 && old.handlers[0].links.backlog == 0 }
        old.shutDown()
        let fresh = try LinkRig.Node(
            2, life: 1, .epoll, cluster: LinkRig.cluster, options: old.options, port: old.port)
        rig.nodes[1] = fresh
        fresh.addPeer(rig.nodes[0])
        _ = first.send([3], to: fresh.address(0))
        _ = fresh.handlers[0].send([4], to: rig.nodes[0].address(0))
        // Block 3 belongs to a stream that the new process does not know.
        rig.run { first.blocks.count == 2 && first.events.contains(.ended(old.id, old.life)) }
        #expect(first.blocks.map(\.bytes) == [[2], [4]])
        _ = first.send([5], to: fresh.address(0))
        rig.run { !fresh.handlers[0].blocks.isEmpty && first.links.backlog == 0 }
        #expect(fresh.handlers[0].blocks.map(\.bytes) == [[5]])
    }

    @Test(
        "a large block arrives in parts that are split at frame boundaries",
        arguments: PollerKind.backends)
    func parts(poller: PollerKind) throws {
        let rig = try LinkRig(poller) { $0.blockBytesMax = 500_000 }
        rig.meet()
        let sizes = [100_000, 200_000, 300_000, 10, 400_000] + Array(repeating: 9000, count: 100)
        let long = sizes.enumerated().flatMap { block($0, $1) }
        let handler = rig.nodes[0].handlers[0]
        let target = rig.nodes[1].handlers[1]
        #expect(handler.send(long, to: rig.nodes[1].address(1)) == .taken)
        #expect(handler.send(block(1, 600_000), to: rig.nodes[1].address(1)) == .tooLarge)
        rig.run { target.blocks.reduce(0) { $0 + $1.bytes.count } >= long.count }
        #expect(target.blocks.flatMap(\.bytes) == long)
        #expect(target.blocks.count > 5)
        for part in target.blocks {
            var offset = 0
            while offset < part.bytes.count {
                let count = part.bytes[offset..<offset + 4].reduce(0) { $0 << 8 | Int($1) }
                offset += 4 + count
            }
            #expect(offset == part.bytes.count)
        }
    }

    @Test("best-effort blocks are delivered on an open link and dropped without one")
    func bestEffort() throws {
        let rig = try LinkRig(.epoll)
        let handler = rig.nodes[0].handlers[2]
        let address = rig.nodes[1].address(2)
        #expect(handler.send([1], to: address, .bestEffort) == .unknownPeer)
        rig.meet()
        #expect(handler.send([1], to: address, .bestEffort) == .dropped)
        rig.run { !handler.events.isEmpty }
        #expect(handler.send([2], to: address, .bestEffort) == .taken)
        rig.run { !rig.nodes[1].handlers[2].blocks.isEmpty }
        #expect(rig.nodes[1].handlers[2].blocks.map(\.bytes) == [[2]])
        #expect(handler.links.counters.dropped == 1)
        #expect(handler.links.backlog == 0)
    }

    @Test("an oversized block is accepted alone, and dead peers cannot use up a live peer's share")
    func limits() throws {
        let rig = try LinkRig(.epoll) {
            $0.unconfirmedMax = 100_000
            $0.unconfirmedTotalMax = 150_000
            $0.unconfirmedShare = 20_000
        }
        let handler = rig.nodes[0].handlers[0]
        let dead = (10..<13).map { WorkerAddress(node: NodeID($0), worker: WorkerIndex(0)) }
        for address in dead {
            handler.links.setPeer(address.node, at: .ip(PeerAddress(.v4Loopback, port: 1)))
        }
        let results = [90_000, 9_000, 9_000].map { handler.send(block(1, $0), to: dead[0]) }
        #expect(results == [.taken, .taken, .full])
        let more = [300_000, 1].map { handler.send(block(1, $0), to: dead[1]) }
        #expect(more == [.taken, .full])
        let shares = [9_000, 9_000, 9_000].map { handler.send(block(1, $0), to: dead[2]) }
        #expect(shares == [.taken, .taken, .full])
        rig.meet()
        let target = rig.nodes[1].handlers[0]
        #expect(handler.send(block(1, 500_000), to: target.address) == .taken)
        rig.run { target.blocks.count == 1 && handler.links.backlog(to: NodeID(2)) == 0 }
        #expect(target.blocks.map(\.bytes.count) == [500_005])
        for address in dead { handler.links.removePeer(address.node) }
        #expect(handler.links.backlog == 0)
    }

    @Test("an oversized block needs only half of the buffer to be free")
    func longBlock() throws {
        let rig = try LinkRig(.epoll) { $0.unconfirmedMax = 100_000 }
        let handler = rig.nodes[0].handlers[0]
        let dead = (10..<12).map { WorkerAddress(node: NodeID($0), worker: WorkerIndex(0)) }
        for address in dead {
            handler.links.setPeer(address.node, at: .ip(PeerAddress(.v4Loopback, port: 1)))
        }
        let early = [9_000, 300_000, 1].map { handler.send(block(1, $0), to: dead[0]) }
        #expect(early == [.taken, .taken, .full])
        let late = [60_000, 300_000, 9_000].map { handler.send(block(1, $0), to: dead[1]) }
        #expect(late == [.taken, .full, .taken])
    }

    @Test(
        "a peer that stops reading uses no more memory than the unconfirmed limit",
        arguments: PollerKind.backends)
    func stalled(poller: PollerKind) throws {
        let rig = try LinkRig(poller) {
            $0.blockBytesMax = 1_000_000
            $0.unconfirmedMax = 8_000_000
            $0.silenceMax = .milliseconds(300)
            $0.heartbeatInterval = .milliseconds(50)
            $0.handshakeTime = .milliseconds(100)
            $0.retryMax = .milliseconds(50)
        }
        rig.meet()
        let handler = rig.nodes[0].handlers[0]
        rig.run { !handler.events.isEmpty }
        let stopped = rig.nodes.removeLast()
        var sent = 0
        while handler.send(block(sent, 50_000), to: stopped.address(1)) == .taken {
            sent += 1
            rig.run(turns: 1) { false }
        }
        #expect(handler.links.backlog(to: stopped.id) <= 8_000_000)
        #expect(sent > 150)
        rig.run { handler.events.contains(.unreachable(stopped.id, .silent)) }
        #expect(handler.events.contains(.unreachable(stopped.id, .silent)))
        // Meanwhile, several connections are opened and abandoned.
        rig.run(turns: 20_000) { false }
        #expect(handler.loop.blockBytes < 2_000_000)
        rig.nodes.append(stopped)
        let target = stopped.handlers[1]
        rig.run { target.blocks.count == sent && handler.links.backlog == 0 }
        #expect(target.blocks.map(\.bytes) == (0..<sent).map { block($0, 50_000) })
    }

    @Test(
        "a loop that takes no mail applies backpressure to its senders",
        arguments: PollerKind.backends)
    func stalledLoop(poller: PollerKind) throws {
        let rig = try LinkRig(poller) {
            $0.blockBytesMax = 1_000_000
            $0.unconfirmedMax = 8_000_000
            $0.mailBacklogMax = 500_000
        }
        rig.meet()
        let handler = rig.nodes[0].handlers[0]
        rig.run { !handler.events.isEmpty }
        let node = rig.nodes[1]
        node.stalled = 2
        var sent = 0
        while sent < 400, handler.send(block(sent, 50_000), to: node.address(2)) == .taken {
            sent += 1
            rig.run(turns: 20) { false }
        }
        #expect(sent < 400, "the sender got no backpressure")
        #expect(node.loops.reduce(0) { $0 + $1.blockBytes } < 12_000_000)
        node.stalled = nil
        rig.run { node.handlers[2].blocks.count == sent && handler.links.backlog == 0 }
        #expect(node.handlers[2].blocks.map(\.bytes) == (0..<sent).map { block($0, 50_000) })
    }
}
