import Base

/// Draws a small scenario from a seed, by swarm testing: each has a random subset of the workloads,
/// of the tiny limits and of the kinds of faults, so that no common one hides a rare one.
package struct ScenarioDraw {
    private static let processFaults: [Fault.Kind] = [
        .crash, .powerLoss, .powerLoss, .pause, .shutdown, .restart, .splitCrash, .crashLoop,
        .stallingProcess,
        .stallingDisk, .slowDisk, .hungDisk, .fullDisk, .clockJump, .blackout,
    ]
    private static let linkFaults: [Fault.Kind] = [
        .partition, .partition, .partition, .sendFailure, .receiveFailure, .bridgedPartition,
        .brokenLinks, .slowLinks, .totalOutage,
    ]
    private static let clientWorkloads: [WorkloadKind] = [
        .sessions, .sessions, .wills, .resubscribers, .expiry, .fresh,
    ]
    /// A longer list would change the mark that each seed draws. Later marks are drawn with their
    /// workloads.
    private static let strikeMarks =
        CoverageMark.allCases.prefix { $0 != .definitionConflict } + [.definitionConflict]
    private static let attemptsMax = 100_000

    private var random: SeededRandom
    private var scenario = SimulatedScenario()

    /// If the seed's own scenario lacks one of `words`, further seeds are derived from it. A word
    /// is `single`, `cluster`, or the name of a setting, workload, trait or fault. Nil if none
    /// matches.
    package static func scenario(
        seed: UInt64, with words: [String] = [], avoidsKnownIssues: Bool = true
    ) -> SimulatedScenario? {
        var seeds = SeededRandom(seed: ~seed)
        let settings = words.map { word in Setting.allCases.first { "\($0)" == word } }
        for attempt in 0..<attemptsMax {
            var scenario = ScenarioDraw(seed: attempt == 0 ? seed : seeds.next() >> 24).scenario
            for issue in KnownIssue.all where avoidsKnownIssues { issue.avoid(&scenario) }
            let names =
                [scenario.nodeCount > 1 ? "cluster" : "single"] + scenario.workloads.map(\.rawValue)
                + scenario.faults.map(\.kind.rawValue) + scenario.traitNames
            let matches = zip(words, settings).allSatisfy { word, setting in
                setting.map { scenario[$0] != $0.standard } ?? names.contains(word)
            }
            if matches, scenario.problem == nil { return scenario }
        }
        return nil
    }

    private init(seed: UInt64) {
        random = SeededRandom(seed: seed)
        scenario.seed = seed
        draw(.loops, [1, 2])
        draw(.ranges, [1, 1, 2])
        draw(.lateMailPercent, [0, 10, 30])
        draw(.checkpointBytes, [0, 2_048, 16_384])
        var mayHaveTraits = false
        // The three long kinds together take about a fifth of the time.
        switch random.below(100) {
        case 0..<1: drawComparison()
        case 1..<4: drawOutage()
        case 4..<9: drawMachineFault()
        case 9..<14: drawDataLoss()
        case 14..<17: drawInMemory()
        case 17..<18: drawFullDisks()
        case 18..<21: drawHandOver()
        default:
            drawOverlappingFaults()
            if random.chance(percent: 30) { addDirectWorkload() }
            mayHaveTraits = true
        }
        draw(.directDeadline, [2, 5, 25, 25, 400], percent: 65)
        if !scenario.has(.directDeadline) { draw(.directDelivery, [1], percent: 70) }
        if scenario.workloads.contains(.direct) { draw(.gatewayWindow, [4, 10, 20], percent: 60) }
        if scenario.has(.sharedGroups) { draw(.sharedWindow, [2, 8], percent: 50) }
        if scenario.workloads.contains(.direct) { draw(.sensors, [2, 4], percent: 70) }
        if scenario.has(.sensors) { draw(.sensorsAlone, [1], percent: 25) }
        if mayHaveTraits { scenario.drawTraits() }
        if mayHaveTraits { draw(.pacedWrites, [1], percent: 40) }
        if mayHaveTraits || scenario.has(.restore) { scenario.drawPlatform() }
        if mayHaveTraits || scenario.workloads.contains(.outages) { scenario.drawIdleSink() }
        if mayHaveTraits, scenario.toleratesLargeMessages {
            draw(.largeEvery, [5, 20, 60], percent: 30)
        }
        scenario.faults.sort { $0.start < $1.start }
    }

    private mutating func draw(_ setting: Setting, _ values: [Int], percent: Int = 100) {
        if random.chance(percent: percent) { scenario[setting] = random.pick(values) }
    }

    // MARK: Kinds of scenarios

    private mutating func drawOverlappingFaults() {
        drawTopology([1, 1, 1, 3, 3, 3, 3, 3, 3, 3, 3, 3, 3, 3, 5, 5])
        if scenario[.nodes] > 1 { draw(.frontNodes, [1, 2], percent: 15) }
        if scenario.has(.frontNodes) {
            draw(.storeNodes, [0, 1, scenario[.nodes]])
        } else {
            let supported = VersionRange.supported
            let versions = Int(supported.oldest.rawValue)...Int(supported.newest.rawValue)
            draw(.version, Array(versions), percent: 12)
        }
        draw(.loadMilliseconds, [3_000, 6_000, 10_000])
        draw(.lingerMilliseconds, [12_000], percent: 5)
        draw(.balancer, [1, 2], percent: 40)
        draw(.verification, [1], percent: 20)
        draw(.lateThreadPercent, [5, 20], percent: 40)
        drawLimits()
        let usable = (WorkloadKind.allCases + [.sessions, .sessions, .fleet, .sinks]).filter(
            \.isGeneral)
        drawWorkloads(1 + random.below(3), of: usable)
        drawActions()
        // Without faults of nodes, nothing excuses a refusal or a disconnect.
        guard random.chance(percent: 88) else { return }
        drawFaults(2 + random.below(scenario[.loadMilliseconds] / 700))
        drawOperation()
    }

    private mutating func addDirectWorkload() {
        scenario.workloads.append(.direct)
        for choice in WorkloadKind.direct.choices {
            draw(choice.setting, choice.values, percent: choice.percent)
        }
        guard scenario.faults.contains(where: \.kind.strikesNodes), random.chance(percent: 40)
        else { return }
        add(random.pick([.crash, .powerLoss, .pause]))
        scenario.faults[scenario.faults.count - 1].mark = random.pick([
            .directHandedBack, .directCopyBound,
        ])
    }

    private mutating func drawInMemory() {
        scenario[.nodes] = 1
        scenario[.inMemory] = 1
        draw(.loops, [1, 3, 3])
        draw(.ranges, [1, 4])
        drawLimits()
        drawWorkloads(4, of: Self.clientWorkloads)
        draw(.publishPercent, [30])
        draw(.churnPerMille, [0, 5, 5])
        draw(.crowd, [160], percent: 5)
        draw(.hostFaultPercent, [10], percent: 60)
    }

    private mutating func drawFullDisks() {
        drawTopology([1, 1, 3])
        scenario.workloads = [.meters]
        scenario.faults.append(
            Fault(
                kind: .fullDisk, start: random.below(1_000), length: 2_000 + random.below(4_000),
                nodes: Array(0..<scenario[.nodes])))
    }

    private mutating func drawHandOver() {
        drawTopology([1, 3, 3, 3])
        if scenario[.nodes] > 1 { draw(.frontNodes, [1], percent: 15) }
        scenario[.loadMilliseconds] = 3_000
        drawLimits()
        drawWorkloads(2, of: [.handovers, .backlogs])
        drawActions()
        if random.chance(percent: 60) { drawFaults(2 + random.below(4)) }
    }

    private mutating func drawDataLoss() {
        drawTopology([1, 3, 3, 3, 5])
        scenario[.loadMilliseconds] = 4_000
        drawFaults(1 + random.below(4))
        for index in scenario.faults.indices { scenario.faults[index].mark = nil }
        if scenario[.nodes] == 1 {
            drawWorkloads(2, of: WorkloadKind.allCases.filter(\.isGeneral))
            add(.restore, at: 4_000, for: 0)
        } else if random.chance(percent: 60) {
            drawWorkloads(1, of: [.definitions])
            add(.recovery, at: 4_000, for: random.below(1_000))
        } else {
            drawWorkloads(1, of: [.fleet, .delayed])
            scenario[.noFsync] = 1
            add(.powerLoss)
            add(.powerLoss)
        }
    }

    private mutating func drawOutage() {
        drawTopology([3, 3, 3, 3, 5])
        scenario.workloads = [.outages]
        drawWorkloads(
            2, of: [.order, .presence, .expiry, .sinks, .streams, .groups, .delayed, .users])
        scenario[.publishPercent] = 2
        // Most timeouts are 10 s, and the longest is 60 s.
        let length = (random.chance(percent: 8) ? 63_000 : 14_000) + random.below(3_000)
        let kind = random.pick([
            Fault.Kind.brokenLinks, .brokenLinks, .partition, .sendFailure, .receiveFailure, .crash,
            .powerLoss, .pause, .restart,
        ])
        let isShort = kind == .restart || kind == .pause && random.chance(percent: 75)
        add(kind, at: 3_000, for: isShort ? random.below(12_000) : length)
        if ![.brokenLinks, .crash, .powerLoss, .pause].contains(kind) { keepFirstNode() }
        scenario.faults.append(Fault(kind: .rangeChanges, nodes: [scenario.faults[0].nodes[0]]))
    }

    private mutating func drawMachineFault() {
        scenario.workloads = [.machines, .order]
        scenario[.ranges] = 2
        let kind = random.pick([
            Fault.Kind.slowDisk, .hungDisk, .thinLink, .lostTail, .totalOutage, .blackout,
            .blackout, .clockJump,
        ])
        let lengths: [Fault.Kind: Int] = [
            .slowDisk: 17_000, .hungDisk: 15_000, .thinLink: 8_000, .lostTail: 8_000,
            .totalOutage: random.pick([5_000, 10_000, 60_000]),
        ]
        add(kind, at: 0, for: lengths[kind] ?? 1_000)
        keepFirstNode()
        if kind == .slowDisk { scenario.faults[0].amount = 200 + random.below(700) }
        guard kind == .blackout || kind == .clockJump else { return }
        draw(.synchronizedClocks, [0, 1])
        scenario.faults[0].nodes = random.pick(1 + random.below(3), of: [0, 1, 2])
        scenario.faults[0].amount = random.pick([1, 1, -1]) * 3_600_000 << random.below(14)
    }

    private mutating func drawComparison() {
        scenario.workloads = [.comparison]
        for setting in [Setting.loops, .ranges] { scenario[setting] = 2 }
        scenario[.balancer] = 1
        let kind = random.pick([
            Fault.Kind.fullDisk, .stallingDisk, .crashLoop, .slowDisk, .hungDisk, .stallingProcess,
            .partition,
        ])
        add(kind, at: 0, for: ComparisonWorkload.faultTime)
        keepFirstNode()
        scenario.faults[0].amount =
            kind == .slowDisk ? 200 + random.below(700) : 5_000 + random.below(3_000)
    }

    // MARK: Settings

    private mutating func drawTopology(_ sizes: [Int]) {
        draw(.nodes, sizes)
        guard scenario[.nodes] == 5 else { return }
        draw(.nodes, [7], percent: 15)
        draw(.voters, [3, 5])
        draw(.routeCopies, [3, 4], percent: 50)
    }

    private mutating func drawLimits() {
        draw(.mailDelayMilliseconds, [10, 50], percent: 50)
        if scenario.has(.checkpointBytes) { draw(.logMemoryBytes, [4_096, 65_536], percent: 50) }
        draw(.events, [1], percent: 50)
        draw(.lateLoginPercent, [20], percent: 50)
        draw(.hostFaultPercent, [5], percent: 15)
        draw(.fanOutSlice, [1], percent: 40)
        draw(.storedSlice, [2], percent: 30)
        draw(.matchVisits, [3], percent: 30)
        draw(.tinyDeduplication, [1], percent: 30)
    }

    private mutating func drawWorkloads(_ count: Int, of kinds: [WorkloadKind]) {
        draw(.publishPercent, [2, 5, 10])
        for kind in random.pick(count, of: kinds) + [.quiet]
        where !scenario.workloads.contains(kind) {
            scenario.workloads.append(kind)
            for choice in kind.choices {
                draw(choice.setting, choice.values, percent: choice.percent)
            }
        }
    }

    // MARK: Faults and actions

    private mutating func drawActions() {
        for kind in Fault.Kind.allCases
        where !kind.strikesNodes && !kind.concernsTenant
            && kind.workload.map(scenario.workloads.contains) != false
        {
            if random.chance(percent: kind.workload == nil ? 20 : 40) { add(kind) }
        }
    }

    private mutating func drawFaults(_ count: Int) {
        let kinds = random.pick(
            2 + random.below(4),
            of: Self.processFaults + (scenario.nodeCount > 1 ? Self.linkFaults : []))
        for _ in 0..<count {
            let kind = random.pick(kinds)
            add(kind)
            guard [.crash, .powerLoss, .pause, .partition].contains(kind),
                random.chance(percent: 15)
            else { continue }
            scenario.faults[scenario.faults.count - 1].mark = random.pick(Array(Self.strikeMarks))
        }
    }

    /// At most one, because two could destroy a majority of some range's copies.
    private mutating func drawOperation() {
        if scenario[.version] < Setting.version.standard {
            if random.chance(percent: 70) { add(.upgrade) }
        } else if scenario.has(.frontNodes), random.chance(percent: 30) {
            add(.roleChange)
        } else if scenario[.nodes] > 1, random.chance(percent: 15) {
            add(random.pick([.rollingRestart, .replacement, .voterChange, .lostTail]))
        }
    }

    private mutating func keepFirstNode() {
        scenario.faults[0].nodes = [scenario.faults[0].nodes[0]]
    }

    /// Short faults end before any node detects them. The longest outlast a node's fence.
    private mutating func add(_ kind: Fault.Kind, at start: Int? = nil, for length: Int? = nil) {
        var fault = Fault(kind: kind)
        let span = scenario[.loadMilliseconds]
        fault.length =
            length
            ?? random.below(
                min(span, random.pick(kind.strikesNodes ? [300, 1_500, 3_000, 8_000] : [8_000])))
        fault.start = start ?? random.below(span - fault.length)
        fault.amount = amount(of: kind)
        let all = Array(0..<scenario.nodeCount)
        if kind == .brokenLinks {
            fault.nodes = (0...random.below(all.count)).flatMap { _ in random.pick(2, of: all) }
            if random.chance(percent: 30) { fault.nodes = [0, 1, 1, 0].map { fault.nodes[$0] } }
        } else if kind.workload == nil {
            let most = all.count - (Self.linkFaults.contains(kind) ? 1 : 0)
            fault.nodes = random.pick(
                random.chance(percent: 70) ? 1 : 1 + random.below(most), of: all)
        }
        scenario.faults.append(fault)
    }

    private mutating func amount(of kind: Fault.Kind) -> Int {
        switch kind {
        case .shutdown: random.below(500)
        case .splitCrash, .editGroup, .editSink, .lostTail: random.below(95)
        case .crashLoop, .stallingProcess, .stallingDisk: 400 + random.below(3_000)
        case .slowLinks: 2 + random.below(250)
        case .slowDisk: 2 + random.below(random.pick([250, 1_000]))
        case .thinLink: 100_000 + random.below(100_000)
        case .clockJump: random.below(240_000) - 120_000
        case .quota: random.pick([2_000, 200_000])
        default: 0
        }
    }
}
