import KV
import Testing

@Suite struct FitnessTests {
    private struct Node {
        var fitness = Fitness()
        private var second = 0

        mutating func run(seconds: Int, with causes: Unfitness.Reason...) {
            for _ in 0..<seconds {
                second += 1
                fitness.review(causes, at: .seconds(second))
            }
        }

        /// Runs without a fault until the node is fit, and returns the seconds that it took.
        mutating func recover() -> Int {
            let start = second
            while fitness.unfitness != nil, second < start + 3_600 { run(seconds: 1) }
            return second - start
        }
    }

    @Test("the hold-off grows with each relapse, and starts anew after ten fit minutes")
    func holdOff() {
        var node = Node()
        var lengths: [Int] = []
        for pause in [0, 1, 598, 1, 1, 599] {
            node.run(seconds: pause)
            node.run(seconds: 3, with: .hungDisk)
            lengths.append(node.recover())
        }
        #expect(lengths == [10, 40, 160, 600, 600, 10])
    }

    @Test("a fault during the hold-off restarts it, whatever its reason")
    func restart() {
        var node = Node()
        node.run(seconds: 1, with: .slowDisk)
        node.run(seconds: 8)
        #expect(node.fitness.unfitness == Unfitness(.slowDisk, isRecovering: true))
        node.run(seconds: 1, with: .fullDisk)
        #expect(node.fitness.unfitness == Unfitness(.fullDisk))
        let length = node.recover()
        #expect(length == 10)
    }

    @Test("the gravest reason is reported, and a drain has no hold-off")
    func reasons() {
        var node = Node()
        node.run(seconds: 5, with: .drained)
        let length = node.recover()
        #expect(length == 1)
        node.run(seconds: 1, with: .drained, .slowDisk, .stopping)
        #expect(node.fitness.unfitness?.reason == .stopping)
    }

    @Test("no two unfit nodes hand a range to each other, and a limping node keeps its ranges")
    func noCircles() throws {
        var nodes = Unfitness.Reason.allCases.map { reason in
            var node = Node()
            node.run(seconds: 20, with: reason)
            return node.fitness
        }
        var recovering = Node()
        recovering.run(seconds: 20, with: .hungDisk)
        recovering.run(seconds: 9)
        nodes.append(recovering.fitness)
        var yielding: Set<Unfitness.Reason> = []
        for giver in nodes {
            for taker in nodes where giver.yields(to: try #require(taker.unfitness)) {
                let own = try #require(giver.unfitness)
                #expect(!taker.yields(to: own) && !own.isRecovering, "\(own)")
                yielding.insert(own.reason)
            }
        }
        #expect(yielding == [.stopping, .excluded, .hungDisk, .stuckLoop, .drained])
    }

    @Test("a short stall moves no range to another unfit node")
    func shortStall() {
        var node = Node()
        node.run(seconds: 3, with: .hungDisk)
        #expect(node.fitness.isHandingOver && !node.fitness.yields(to: Unfitness(.slowDisk)))
    }

    @Test("only the third crash within ten minutes of the second begins a hold-off")
    func crashes() {
        var series = CrashSeries()
        let looping = [1_000, 1_060, 1_700, 1_760, 1_820].map { second in
            series.recordCrash(at: .seconds(second))
            return series.isLooping(at: .seconds(second + 1))
        }
        #expect(looping == [false, false, false, false, true])
        #expect(!series.isLooping(at: .seconds(1_830)))
    }
}
