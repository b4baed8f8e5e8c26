import Base
import PerfReport

/// A user-facing explanation of why a run could not be performed.
package struct ScenarioError: Error, CustomStringConvertible {
    package let description: String

    init(_ description: String) { self.description = description }
}

/// Measures messages from publishers to subscribers, at a fixed rate or as fast as possible.
///
/// ```
///   open subscribers, then publishers | warm-up | measured | (count system calls) | drain
///                                               ^ CPU from here ................. to here
/// ```
/// The broker's CPU time is divided by the deliveries in the same interval, which extends to the
/// last delivery. If system calls are counted, only the measured interval is used.
package struct Throughput {
    package let options: LoadOptions
    package let name: String
    private let groups: [ClientGroup]
    private let broker: ProcessProbe
    /// Messages per second by group, for groups that have their own rate.
    private let rates: [Int: Double]

    package init(_ shape: TrafficShape, _ options: LoadOptions) {
        self.init(name: shape.rawValue, groups: shape.groups(options), options)
    }

    package init(
        name: String, groups: [ClientGroup], rates: [Int: Double] = [:], _ options: LoadOptions
    ) {
        self.rates = rates
        self.options = options
        self.name = name
        self.groups = groups
        broker = ProcessProbe(options.brokerPIDs)
    }

    package func run(_ observer: any RunObserver) throws -> RunEnd {
        if options.offline > .zero, options.limit > 0 || groups.allSatisfy(\.cleanStart) {
            throw ScenarioError(
                "--offline needs --persistent subscribers, and cannot be used with -L")
        }
        // Without acknowledgements the times mean nothing, and unsent ones would cause duplicates.
        if !options.responseTime.isInstant,
            options.offline > .zero
                || min(options.qos, options.subscribeQoS ?? options.qos) == .atMostOnce
        {
            throw ScenarioError(
                "--round-trip and --work need -q 1 or 2, and cannot be used with --offline")
        }
        if options.payload?.hasStamp == false,
            groups.contains(where: { $0.expectation != .anything })
        {
            throw ScenarioError("--message needs %stamp, so that the subscribers can check it")
        }
        var plan = options.plan(groups)
        plan.countsForeign = groups.allSatisfy {
            $0.publishing == nil && $0.expectation == .anything
        }
        let run = try LoadRun(plan)
        var head = RunHead(options, scenario: name)
        head.publishers = groups.filter { $0.publishing != nil }.reduce(0) { $0 + $1.count }
        head.subscribers = groups.filter { $0.publishing == nil }.reduce(0) { $0 + $1.count }
        observer.head(head)
        let memoryBefore = broker.memoryBytes
        try Opening(run, options).openAll(observer)
        var measured = Measurement(run, broker, observer, options)
        measured.run(
            publishing: groups.indices.filter { groups[$0].publishing != nil }, rates: rates)
        let left = groups.indices.filter { !groups[$0].cleanStart }
            .compactMap { Opening(run, options).forget($0) }
        let outcome = run.finish()
        var end = measured.end(outcome)
        if !left.isEmpty { end.warnings = (end.warnings ?? []) + left }
        end.memoryBeforeBytes = memoryBefore
        observer.end(end, outcome)
        return end
    }
}

extension RunHead {
    /// Describes a run from its options.
    init(_ options: LoadOptions, scenario: String) {
        self.init()
        self.scenario = scenario
        name = scenario
        machine = .gather()
        broker.name = options.brokerName
        broker.loops = options.brokerLoops
        broker.pid = options.brokerPIDs.first
        broker.address = options.target.addresses.first.map { "\($0)" }
        protocolVersion = options.target.versionName
        transport = options.target.transportName
        qos = Int(options.qos.rawValue)
        payloadBytes = max(options.payloadBytes, MessageStamp.size)
        offeredPerSecond = options.perSecond > 0 ? options.perSecond : nil
        generatorLoops = options.loops
        seed = options.seed
        warmUpSeconds = options.warmUpSpan.seconds
    }
}

extension Duration {
    var seconds: Double { Double(nanoseconds) / 1e9 }
}
