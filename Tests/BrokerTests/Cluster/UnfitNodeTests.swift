import Base
import Broker
import KV
import MQTT
import NodeAPI
import Simulation
import Testing

@Suite("Unfit nodes")
struct UnfitNodeTests {
    /// Three nodes with the default balancer. Node 2 leads ranges, and gets the faults.
    private final class Cluster {
        let rig: Rig
        let publisher: RigClient
        /// How often each range has changed its leader's node, as node 0 sees it.
        var moves: [RangeID: Int] = [:]
        private var leaders: [RangeID: NodeID] = [:]

        init(publishingOn node: Int = 0, allowance: UInt64 = FullDiskLimits.allowanceBytes) throws {
            var options = RigOptions()
            options.consensus.fullDiskAllowanceBytes = allowance
            (options.nodes, options.workers, options.rangesPerStore) = (3, 1, 2)
            options.versions = Array(repeating: .supported, count: 3)
            options.mimicsShell = true
            options.balancer = BalancerOptions()
            options.measureDisks()
            rig = Rig(seed: 5, options)
            publisher = RigClient(rig, "publisher")
            publisher.connect(to: node)
            pass(seconds: 2)
            try #require(pass(seconds: 60) { leads(2) })
            moves = [:]
        }

        /// Returns whether `isDone` came to hold. Each second has a write, unless `isIdle`.
        @discardableResult
        func pass(seconds: Int, isIdle: Bool = false, until isDone: () -> Bool = { false }) -> Bool
        {
            for _ in 0..<seconds {
                if !isIdle, publisher.isConnected { _ = publish() }
                let end = rig.now + .seconds(1)
                while rig.now < end {
                    rig.step()
                    publisher.receive()
                    countMoves()
                    if isDone() { return true }
                }
            }
            return false
        }

        func publish() -> UInt16 { publisher.publish("a", "1", qos: .atLeastOnce, retain: true) }

        private func countMoves() {
            for range in rig.host(of: 0).ranges {
                guard let node = range.leader?.node else { continue }
                if leaders.updateValue(node, forKey: range.id) != node {
                    moves[range.id, default: 0] += 1
                }
            }
        }

        func leads(_ node: Int) -> Bool { leaders.values.contains(rig.id(of: node)) }

        func unfitness(of node: Int, seenBy viewer: Int = 0) -> Unfitness? {
            rig.host(of: viewer).clusterView.unfit[rig.id(of: node)]
        }

        func isReady(_ node: Int) -> Bool {
            let worker = rig.rigWorkers[node].worker
            return worker.isReady && worker.leaderless.isEmpty
        }

        func lags(_ node: Int) -> Bool {
            rig.host(of: 0).clusterView.lagging.contains(rig.id(of: node))
        }

        /// Retains a message, or deletes it if `bytes` is 0. Returns whether that was accepted.
        func retain(_ topic: String, bytes: Int) -> Bool {
            let payload = String(repeating: "x", count: bytes)
            let packetID = publisher.publish(topic, payload, qos: .atLeastOnce, retain: true)
            pass(seconds: 10, isIdle: true) { publisher.codes[packetID] != nil }
            return publisher.codes[packetID]?.isFailure == false
        }

        /// Fills the disk of node 2, and stores a message that it does not take.
        func pause(leaving bytes: UInt64 = FullDiskLimits.floorBytes) throws {
            rig.fillDisk(of: 2, leaving: bytes)
            pass(seconds: 3)
            try #require(retain("large", bytes: 600_000))
            pass(seconds: 25, isIdle: true)
            try #require(lags(2))
        }

        func drain(_ node: Int) {
            let id = rig.id(of: node)
            #expect(RigAdminClient(rig).call { $0.drain(id, isDrained: true, $1) } == .done)
        }

        func stop(_ node: Int) { rig.beginShutdown(node) }
    }

    @Test("a disk that stalls for 3 s in every 7 moves each range at most twice in five minutes")
    func stalls() throws {
        let cluster = try Cluster()
        cluster.rig.stallDisk(of: 2, for: .seconds(3), every: .seconds(7))
        #expect(cluster.pass(seconds: 10) { !cluster.leads(2) })
        // The balancer then shares those ranges between the other two nodes.
        #expect(!cluster.pass(seconds: 15) { cluster.leads(2) })
        // Without clients' writes, only the node's own test notices the stalls.
        for isIdle in [false, true] {
            let hasFailed = cluster.pass(seconds: 150, isIdle: isIdle) {
                cluster.leads(2) || !cluster.isReady(0) || !cluster.isReady(1)
            }
            #expect(!hasFailed && cluster.unfitness(of: 2)?.reason == .hungDisk)
        }
        #expect(cluster.moves.values.allSatisfy { $0 <= 2 }, "\(cluster.moves)")
        cluster.rig.endStalls(of: 2)
        #expect(cluster.pass(seconds: 60) { cluster.leads(2) })
    }

    @Test("a node with a full disk hands over its ranges, and its clients can still publish")
    func fullDisk() throws {
        let cluster = try Cluster(publishingOn: 2)
        cluster.rig.fillDisk(of: 2)
        #expect(cluster.pass(seconds: 5) { !cluster.leads(2) })
        // The node's workers learn of the full disk later than its cluster loop.
        cluster.pass(seconds: 3)
        let stored = cluster.publish()
        cluster.pass(seconds: 1)
        #expect(cluster.unfitness(of: 2) == Unfitness(.fullDisk))
        #expect(cluster.publisher.codes[stored]?.isFailure == false)
        cluster.rig.fillDisk(of: 1)
        cluster.pass(seconds: 3)
        let refused = cluster.publisher.publish("new", "1", qos: .atLeastOnce, retain: true)
        let replaced = cluster.publish()
        cluster.pass(seconds: 1)
        #expect(cluster.publisher.codes[refused] == .quotaExceeded)
        // Its subscribers' queues could not take the message, so even a replacement is refused.
        #expect(cluster.publisher.codes[replaced] == .quotaExceeded)
    }

    @Test("a node with a full disk takes no entries, restarts, and catches up when it has room")
    func pausedReplicas() throws {
        let cluster = try Cluster(allowance: 0)
        try cluster.pause()
        cluster.rig.kill(2, losesPower: false)
        cluster.rig.revive(2)
        #expect(cluster.pass(seconds: 20) { cluster.isReady(2) })
        cluster.rig.fillDisk(of: 2, false)
        #expect(cluster.pass(seconds: 10) { !cluster.lags(2) })
    }

    @Test("a node counts the usage that it has missed, once, before and after it catches up")
    func usageWhilePaused() throws {
        let cluster = try Cluster(allowance: 0)
        func used(on node: Int) -> Int { cluster.rig.retainedBytes(countedBy: node) }
        try cluster.pause()
        #expect(used(on: 2) == used(on: 0) && used(on: 2) > 600_000)
        cluster.rig.fillDisk(of: 2, false)
        cluster.pass(seconds: 60, isIdle: true)
        #expect(used(on: 2) == used(on: 0))
    }

    @Test("a deletion reaches a node that takes no entries")
    func deletionWhilePaused() throws {
        let cluster = try Cluster(publishingOn: 2, allowance: 0)
        var heldBytes: Int {
            var bytes = 0
            cluster.rig.host(of: 2).forEachMachine { _, machine in
                for holding in machine.holdings { bytes += holding.amounts.retainedBytes }
            }
            return bytes
        }
        #expect(cluster.retain("old", bytes: 500_000))
        try cluster.pause()
        #expect(heldBytes > 500_000)
        // The shell does this on a full disk.
        cluster.rig.host(of: 2).requestCheckpoint()
        #expect(cluster.retain("large", bytes: 0) && cluster.retain("old", bytes: 0))
        #expect(cluster.pass(seconds: 40, isIdle: true) { heldBytes < 1_000 })
    }

    @Test(
        "a node with a full disk catches up when a quorum needs it",
        arguments: [FullDiskLimits.floorBytes, FullDiskLimits.floorBytes / 2])
    func neededWhilePaused(freeBytes: UInt64) throws {
        let cluster = try Cluster(allowance: 0)
        try cluster.pause(leaving: freeBytes)
        cluster.rig.kill(1, losesPower: false)
        #expect(cluster.pass(seconds: 40, isIdle: true) { !cluster.lags(2) })
        cluster.pass(seconds: 8, isIdle: true)
        #expect(cluster.retain("large", bytes: 0))
    }

    @Test("nothing moves while all nodes are unfit, until one of them stops")
    func allUnfit() throws {
        let cluster = try Cluster()
        for node in 0..<3 { cluster.rig.fillDisk(of: node) }
        cluster.pass(seconds: 30)
        #expect(cluster.moves.isEmpty && cluster.unfitness(of: 0) == Unfitness(.fullDisk))
        cluster.stop(2)
        #expect(cluster.pass(seconds: 1) { !cluster.leads(2) })
    }

    @Test("a drain finishes while another disk is slow", arguments: 0...1)
    func drain(slow: Int) throws {
        let cluster = try Cluster()
        cluster.rig.slowDisk(of: slow, syncTime: .milliseconds(300))
        #expect(cluster.pass(seconds: 20) { cluster.unfitness(of: slow)?.reason == .slowDisk })
        cluster.drain(2)
        #expect(cluster.pass(seconds: 10) { !cluster.leads(2) && !cluster.leads(slow) })
        #expect(cluster.unfitness(of: 2) == Unfitness(.drained))
    }

    @Test("the fit voter wins every election after a crash")
    func election() throws {
        let cluster = try Cluster()
        cluster.rig.fillDisk(of: 1)
        #expect(cluster.pass(seconds: 5, isIdle: true) { cluster.unfitness(of: 1) != nil })
        cluster.pass(seconds: 3, isIdle: true)
        try #require(cluster.leads(2) && !cluster.leads(1))
        cluster.rig.kill(2, losesPower: false)
        #expect(!cluster.pass(seconds: 6, isIdle: true) { cluster.leads(1) })
        #expect(!cluster.leads(2))
    }

    @Test("repeated crashes make a node unfit, and restarts do not", arguments: [true, false])
    func crashLoop(isCrash: Bool) throws {
        let cluster = try Cluster()
        for _ in 0..<3 {
            if !isCrash { cluster.stop(2) }
            cluster.pass(seconds: 1)
            cluster.rig.kill(2, losesPower: false)
            cluster.pass(seconds: 3)
            cluster.rig.revive(2)
            cluster.pass(seconds: 3)
        }
        let expected = isCrash ? Unfitness(.crashLoop, isRecovering: true) : nil
        #expect((0..<3).allSatisfy { cluster.unfitness(of: 2, seenBy: $0) == expected })
        let range = try #require(cluster.rig.host(of: 0).ranges.first { $0.id.store == .inbox })
        let leader = try #require((0..<3).first { cluster.rig.id(of: $0) == range.leader?.node })
        _ = RigAdminClient(cluster.rig).post(
            .changeRange(range.id, .transfer(to: cluster.rig.id(of: 2))), to: leader)
        cluster.pass(seconds: 2)
        #expect(cluster.leads(2), "an operator's transfer holds")
        #expect(cluster.pass(seconds: 10) { cluster.unfitness(of: 2) == nil })
    }

    @Test("a leader that crashes and is back before the election leaves its ranges to the others")
    func quickRestart() throws {
        let cluster = try Cluster()
        cluster.rig.kill(2, losesPower: false)
        cluster.rig.revive(2)
        cluster.pass(seconds: 5)
        #expect(!cluster.leads(2))
        #expect(cluster.unfitness(of: 2) == nil)
    }

    @Test("the smallest disk does not limit the queues while other nodes run")
    func queueSpace() {
        let (directory, load) = (PeerDirectory(), NodeLoad())
        var limits = NodeLimits()
        limits.diskReserve = 100
        directory[NodeID(1)] = PeerDirectory.Node()
        load.recordDiskSpace(Directory.Space(available: 110, total: 200))
        for isAlive in [true, false] {
            for number in 2...3 {
                var peer = PeerDirectory.Node()
                peer.isAlive = isAlive
                peer.storage = PeerDirectory.Storage(budget: number * 9_000, free: number * 1_000)
                directory[NodeID(UInt64(number))] = peer
            }
            directory.reportDisks(to: load)
            let space = load.queueSpace(limits)
            #expect([space.budget, space.left] == (isAlive ? [18_000, 2_000] : [100, 10]))
            #expect(load.storage(limits) == PeerDirectory.Storage(budget: 100, free: 10))
        }
    }
}
