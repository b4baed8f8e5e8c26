import Base
import KV

/// The script of one `Fault`. It returns when the fault has ended, without awaiting the recovery.
final class FaultInjector {
    let world: World
    let rig: Rig
    let control: NodeControl
    let fault: Fault
    var random: SeededRandom

    init(_ fault: Fault, _ world: World, _ control: NodeControl) {
        self.fault = fault
        self.world = world
        self.control = control
        rig = world.rig
        random = world.scenario.random(for: "\(fault.kind) \(fault.start)")
    }

    func run() {
        let (nodes, amount) = (fault.nodes, Duration.milliseconds(fault.amount))
        switch fault.kind {
        case .crash, .powerLoss: crash(nodes, for: fault.length)
        case .pause:
            control.pause(nodes, for: fault.length)
            // A process that resumes fires its timers before it has read or reopened its links.
            control.cutOff(nodes, for: random.below(100))
        case .shutdown:
            nodes.filter(rig.isServing).forEach(rig.beginShutdown)
            world.wait(fault.amount)
            crash(nodes, for: fault.length)
        case .restart:
            control.stopInOrder(nodes)
            world.wait(fault.length)
            control.start(nodes)
        case .splitCrash: crashInSplit()
        case .crashLoop:
            let downtime = fault.amount * (2 + random.below(25)) / 100
            recur { crash(nodes, for: downtime) }
        case .stallingProcess: recur { control.pause(nodes, for: stallLength) }
        case .stallingDisk:
            let period = max(amount, .milliseconds(1))
            setDisks(
                \.stalls,
                to: StallCycle(start: rig.now, length: .milliseconds(stallLength), period: period),
                then: nil)
        case .partition, .sendFailure, .receiveFailure, .bridgedPartition, .brokenLinks:
            control.sever(fault.severed(among: rig.options.nodes), for: fault.length)
        case .totalOutage:
            control.cutOff(world.members, for: fault.length)
            control.cutOff(nodes, for: random.below(min(fault.length, 4_000) + 1))
        case .slowLinks:
            for node in nodes { rig.latencies[node] = amount }
            world.wait(fault.length)
            for node in nodes { rig.latencies[node] = nil }
        case .slowDisk: setDisks(\.syncTime, to: amount, then: .zero)
        case .hungDisk: setDisks(\.syncTime, to: .seconds(3_600), then: .zero)
        case .fullDisk: setDisks(\.isFull, to: true, then: false)
        case .thinLink: catchUpSlowly()
        case .lostTail: loseTail()
        case .clockJump: stepClocks()
        case .blackout: blackOut()
        case .rollingRestart, .upgrade: restartInTurn()
        case .replacement: replace(nodes[0])
        case .voterChange: changeVoters()
        case .roleChange: changeRoles()
        case .recovery: recover()
        case .restore: restore()
        case .rangeChanges: changeRanges()
        case .homeMoves: moveHomes()
        case .destinationOutage, .consumerStall, .editSink, .addSinkStream, .removeSinkStream,
            .replayLetters, .editGroup, .denyCleanMembers, .denyMember, .denyTopic, .changeLogins,
            .quota, .changeMount, .changeRule, .ban, .purgeQueue, .deleteUser, .deleteTenant,
            .importSink, .changeFilters, .pauseSink, .replaceSink, .platformOutage, .floodSink,
            .replaceCustomer:
            break
        }
    }

    /// With `fsync` off, only `powerLoss` may discard writes. Otherwise any crash may.
    private func crash(_ nodes: [Int], for span: Int) {
        let mayLosePower = fault.kind != .crash && !world.scenario.has(.noFsync)
        control.stop(
            nodes,
            losesPower: fault.kind == .powerLoss || mayLosePower && random.chance(percent: 50))
        world.wait(span)
        control.start(nodes)
    }

    /// Half of the period, but never long enough for the node to be declared dead.
    private var stallLength: Int { min(fault.amount / 2, 3_500) }

    private func recur(_ strike: () -> Void) {
        let end = world.now + fault.length
        repeat {
            let next = world.now + fault.amount
            strike()
            world.wait(min(next, end) - world.now)
        } while world.now < end && !world.isOver
    }

    private func setDisks<Value>(
        _ field: ReferenceWritableKeyPath<RigDisk, Value>, to value: Value, then usual: Value
    ) {
        for node in fault.nodes { rig.disks[node][keyPath: field] = value }
        world.wait(fault.length)
        for node in fault.nodes { rig.disks[node][keyPath: field] = usual }
    }

    private func crashInSplit() {
        let step = SplitStep.allCases[abs(fault.amount) % SplitStep.allCases.count]
        var victim: Int?
        world.wait(500) {
            let index = random.below(rig.rigWorkers.count)
            let host = rig.rigWorkers[index].worker.host
            guard rig.isServing(index / rig.options.workers),
                let range = host.ranges.randomElement(using: &random)
            else { return false }
            for one in rig.rigWorkers { one.worker.host.splitStepsPerTurn = 2 }
            rig.beginTurn(index)
            return host.requestTwoSplits(of: range)
        }
        world.wait(200) {
            victim = world.members.first {
                world.workers(of: $0).contains { $0.host.splitSteps.contains(step) }
            }
            return victim != nil
        }
        crash([victim ?? fault.nodes[0]], for: fault.length)
    }

    private func catchUpSlowly() {
        crash([fault.nodes[0]], for: fault.length)
        rig.thinLink = ThinLink(to: fault.nodes[0], bytesPerSecond: max(fault.amount, 1))
        world.wait(2 * fault.length)
        // A block keeps its time of arrival, so the link cannot widen while one is on its way.
        world.require("the end of the catch-up", within: 30_000) {
            rig.thinLink?.isIdle(at: rig.now) != false
        }
        rig.thinLink = nil
    }

    /// The node that has lost the entries returns first, with one that never had them.
    private func loseTail() {
        let damaged = fault.nodes[0]
        let others = world.members.filter { $0 != damaged }.shuffled(using: &random)
        let (behind, intact) = (Array(others.prefix(1)), Array(others.dropFirst()))
        control.stop(behind)
        world.wait(fault.length)
        control.stop([damaged] + intact)
        rig.disks[damaged].loseTail(keepingPercent: fault.amount)
        control.start([damaged] + behind)
        world.wait(fault.length)
        control.start(intact)
    }

    private func stepClocks() {
        for node in fault.nodes { rig.setClock(of: node, byMilliseconds: Int64(fault.amount)) }
    }

    private func blackOut() {
        for node in world.members {
            control.stop(
                [node], losesPower: !world.scenario.has(.noFsync) && random.chance(percent: 50))
        }
        stepClocks()
        world.wait(fault.length)
        for node in world.members where random.chance(percent: 60) {
            rig.reboot(node)
            world.history.rebooted.insert(node)
        }
        for node in world.members.shuffled(using: &random) {
            control.start([node])
            if random.chance(percent: 50) { world.wait(random.below(300)) }
        }
    }
}
