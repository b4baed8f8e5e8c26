import Base

/// Inflicts one fault on one node of a rig, and keeps it up for good.
struct LastingFault {
    private let rig: Rig
    private let node: Int
    /// Nil if the node is simply dead.
    private let kind: ComparisonRun.Fault?
    private var random: SeededRandom
    /// When the node is stalled, or down.
    private let cycle: StallCycle

    init(_ kind: ComparisonRun.Fault?, on node: Int, of rig: Rig, seed: UInt64) {
        self.rig = rig
        self.node = node
        self.kind = kind
        random = SeededRandom(seed: seed)
        let length = kind == .crashLoop ? 100 + random.below(2_000) : 2_500 + random.below(1_000)
        cycle = StallCycle(
            start: rig.now, length: .milliseconds(length),
            period: .milliseconds(5_000 + random.below(3_000)))
        switch kind {
        case nil: rig.kill(node, losesPower: false)
        case .fullDisk: rig.disks[node].isFull = true
        case .stallingDisk: rig.disks[node].stalls = cycle
        case .slowDisk: rig.disks[node].syncTime = .milliseconds(200 + random.below(700))
        case .hungDisk: rig.disks[node].syncTime = .seconds(3_600)
        case .cutOff: rig.cutOff = [node]
        case .crashLoop, .stallingProcess: break
        }
    }

    /// Call this after each step. Returns whether the node's process has just stopped.
    mutating func act() -> Bool {
        let isDown = cycle.end(ofStallAt: rig.now) != nil
        if kind == .stallingProcess, isDown == rig.paused.isEmpty {
            rig.paused = isDown ? [node] : []
            return isDown
        } else if kind == .crashLoop, isDown, rig.dead.isEmpty {
            rig.kill(node, losesPower: random.chance(percent: 50))
            return true
        } else if kind == .crashLoop, !isDown, !rig.dead.isEmpty {
            rig.revive(node)
        }
        return false
    }
}
