import Base
import Cluster
import TestKit
import Testing

@Suite("Links under faults")
struct LinkMachineTests {
    /// The faults injected into a run, each as a rate per thousand turns.
    struct Faults: CustomTestStringConvertible, Sendable {
        var name: String
        var breaks = 0
        var partitions = 0
        var deaths = 0
        var removals = 0
        var testDescription: String { name }

        static let all = [
            Faults(name: "none"), Faults(name: "broken connections", breaks: 20),
            Faults(name: "one-way silence", breaks: 5, partitions: 3),
            Faults(name: "restarts", breaks: 10, deaths: 3),
            Faults(name: "peers removed and added again", breaks: 10, removals: 5),
            Faults(name: "everything", breaks: 10, partitions: 1, deaths: 1, removals: 2),
        ]
    }

    @Test(
        "each block arrives once and in order", arguments: Faults.all, Seed.series(4))
    func exactlyOnce(faults: Faults, seed: Seed) {
        let net = LinkNet(nodes: 3, workers: 2, seed: seed)
        var turns = 0
        // Nodes may stay dead for a long time, so continue until enough blocks have arrived.
        while turns < 6000 || net.blocks <= 300 && turns < 100_000 {
            turns += 1
            disturb(net, faults)
            let node = net.random.below(3)
            if !net.loops[node].isEmpty {
                let loop = net.loops[node][net.random.below(3)]
                net.turn(loop) { send(net, loop) }
            }
            net.now = net.now + .microseconds(Int64(net.random.below(3000)))
        }
        heal(net)
        let isSettled = settle(net)
        #expect(isSettled, "blocks are still unconfirmed")
        for loop in net.loops.joined() {
            #expect(loop.checker.faults.isEmpty, "\(loop.checker.faults.prefix(3))")
            for (address, number) in loop.checker.sent where number > 0 {
                let target = net.loops[Int(address.node.rawValue) - 100].first {
                    $0.worker == address.worker
                }
                #expect(target?.checker.got[loop.checker.address]?.number == number)
            }
        }
        #expect(net.blocks > 300, "\(net.blocks) blocks are too few for a meaningful run")
        let resent = net.loops.joined().reduce(0) { $0 + $1.machine.counters.resentBytes }
        #expect(
            resent > 0 || faults.breaks == 0 || faults.deaths > 0,
            "no fault caused a resend")
    }

    @Test("late duplicates from a dead connection do not take the live one's confirmation")
    func lateRepeats() {
        let net = LinkNet(nodes: 2, workers: 3, seed: Seed(1))
        let sender = net.loops[0][0]
        let receiver = net.loops[1][0]
        var blocks: [[UInt8]] = []
        for _ in 0..<2 {
            blocks.append(sender.checker.next(to: receiver.checker.address, life: 1, count: 9))
            sender.checker.took(to: receiver.checker.address)
        }
        receiver.machine.now = net.now
        // Blocks arrive through one loop of the node, then on a new connection through another
        // loop, then through the first loop again.
        for (number, ingress) in [(1, 1), (2, 2), (1, 1)] {
            var mail = ByteWriter()
            mail.append(1)
            mail.append(bigEndian: sender.checker.address.node.rawValue)
            mail.append(bigEndian: sender.worker.rawValue)
            // Incarnation, stream, number.
            for word in [1, 1, UInt64(number)] { mail.append(bigEndian: word) }
            mail.append(bigEndian: UInt16(ingress))
            mail.append(bigEndian: UInt64(100 + ingress))
            mail.append(blocks[number - 1])
            mail.array.withUnsafeBytes { receiver.machine.takeMail($0) }
        }
        receiver.machine.now = net.now + net.options.confirmTime
        receiver.machine.endTurn()
        #expect(receiver.checker.faults.isEmpty && net.blocks == 2)
        for ingress in 1...2 {
            var confirmation = ByteWriter()
            confirmation.append(2)
            confirmation.append(bigEndian: UInt64(100 + ingress))
            confirmation.append(bigEndian: receiver.worker.rawValue)
            confirmation.append(bigEndian: UInt64(2))
            #expect(net.loops[1][ingress].mail.last?.bytes == confirmation.array)
        }
    }

    private func disturb(_ net: LinkNet, _ faults: Faults) {
        func happens(_ rate: Int) -> Bool { net.random.below(1000) < rate }
        if happens(faults.breaks) { net.breakOne() }
        if happens(faults.partitions) {
            net.partitions = [[net.random.below(3), net.random.below(3)]]
        } else if happens(faults.partitions * 2) {
            net.partitions = []
        }
        if happens(faults.deaths) {
            let node = net.random.below(3)
            if net.loops[node].isEmpty { net.start(node) } else { net.kill(node) }
        }
        if happens(faults.removals),
            let loop = net.loops[net.random.below(3)].randomOne(&net.random)
        {
            let other = LinkNet.id((loop.node + 1) % 3)
            loop.machine.now = net.now
            if net.random.chance(percent: 40) { loop.machine.removePeer(other) }
            loop.machine.setPeer(other)
        }
    }

    private func send(_ net: LinkNet, _ loop: SimLoop) {
        for _ in 0..<net.random.below(4) {
            let other = (loop.node + 1 + net.random.below(2)) % 3
            let names = [WorkerIndex(0), WorkerIndex(1), .consensus]
            let address = WorkerAddress(node: LinkNet.id(other), worker: names[net.random.below(3)])
            let count = net.random.chance(percent: 5) ? 50_000 : net.random.below(600)
            if net.random.chance(percent: 20) {
                let words = [loop.life, net.random.next(), 0, address.worker.rawValue.asWord]
                let result = BlockChecker.encode(words, count).withUnsafeBytes {
                    loop.machine.send($0, to: address, .bestEffort)
                }
                #expect(result == .taken || result == .dropped)
                continue
            }
            let block = loop.checker.next(to: address, life: loop.life, count: count)
            let result = block.withUnsafeBytes { loop.machine.send($0, to: address, .reliable) }
            if result == .taken { loop.checker.took(to: address) }
            #expect(result == .taken || result == .full)
            #expect(loop.machine.backlog(to: address.node) <= net.options.unconfirmedMax)
        }
    }

    /// Stops the faults: all nodes are alive and know each other.
    private func heal(_ net: LinkNet) {
        net.partitions = []
        for node in 0..<3 where net.loops[node].isEmpty { net.start(node) }
    }

    private func settle(_ net: LinkNet) -> Bool {
        for _ in 0..<40_000 {
            for loop in net.loops.joined() { net.turn(loop) }
            net.now = net.now + .milliseconds(2)
            let isDone = net.loops.joined().allSatisfy {
                $0.machine.unconfirmed == 0 && $0.mail.isEmpty
            }
            if isDone { return true }
        }
        return false
    }
}

extension Array {
    func randomOne(_ random: inout SeededRandom) -> Element? {
        isEmpty ? nil : self[random.below(count)]
    }
}
