import Base
import PerfReport

/// Measures the latency of connected clients while many other clients connect at once.
///
/// ```
///   pairs    open | warm-up | measured ............................ | drain
///   storm                   | open, until each is ready or refused  |
/// ```
/// The storm has loops of its own, so that the client side of its handshakes does not delay the
/// pairs. A refused client does not try again. Refusals are counted, and are not a fault.
package struct ConnectStorm {
    private let name: String
    private let clients: Int
    private let options: LoadOptions

    private static let concurrentMax = 1_000
    /// Long enough that the broker's own timeouts decide which clients fail.
    private static let connectTimeout = Duration.seconds(60)
    private static let publishers = 1

    /// `options` describes the pairs. The `clients` of the storm connect in the same way.
    package init(name: String, clients: Int, _ options: LoadOptions) {
        self.name = name
        self.clients = clients
        self.options = options
    }

    package func run(_ observer: any RunObserver) throws -> RunEnd {
        let pairs = try LoadRun(options.plan(TrafficShape.pair.groups(options)))
        var plan = options.plan([options.group("storm", clients)])
        plan.openingMax = Self.concurrentMax
        plan.target.connectTimeout = Self.connectTimeout
        plan.target.retries = 0
        let storm = try LoadRun(plan)
        var head = RunHead(options, scenario: name)
        head.publishers = options.publishers
        head.subscribers = options.publishers
        observer.head(head)
        try Opening(pairs, options).openAll(observer)
        observer.began("warm-up")
        pairs.publish(Self.publishers, PublishRound(start: pairs.now, perSecond: options.perSecond))
        pairs.pass(until: pairs.now + options.warmUp)
        var end = measure(pairs, during: storm, observer)
        pairs.pause(Self.publishers)
        pairs.wait(options.drain) {
            let counters = pairs.counters
            return counters.received >= counters.sent && counters.unacknowledged == 0
        }
        let outcome = pairs.finish()
        end.take(outcome)
        let failures = outcome.failures.prefix(5) + storm.finish().failures.prefix(5)
        if !failures.isEmpty { end.warnings = failures.map { "\($0.count) times: \($0.text)" } }
        observer.end(end, outcome)
        return end
    }

    private func measure(
        _ pairs: LoadRun, during storm: LoadRun, _ observer: any RunObserver
    ) -> RunEnd {
        observer.began("opening \(clients) clients at once")
        let broker = ProcessProbe(options.brokerPIDs)
        let (start, before, cpu) = (pairs.now, pairs.counters, CPUSpan(of: broker))
        var sampler = SecondSampler(pairs, broker, observer, zero: start)
        pairs.measure(from: start, until: .distantFuture)
        storm.open(0, perSecond: 0)
        storm.wait(Self.connectTimeout * Int64(2 + clients / Self.concurrentMax)) {
            sampler.sampleIfDue()
            let counters = storm.counters
            return counters.opened + counters.openFailures >= UInt64(clients)
        }
        pairs.measure(from: start, until: pairs.now)
        let opened = Int(storm.counters.opened)
        var end = RunEnd()
        end.durationSeconds = max((pairs.now - start).seconds, 1e-9)
        end.receivedPerSecond =
            Double(pairs.counters.received - before.received) / end.durationSeconds
        end.connections = opened
        end.connectsRefused = clients - opened
        end.connectsPerSecond = Double(opened) / end.durationSeconds
        if broker.isWhole { end.brokerCPUCores = cpu.elapsed().seconds / end.durationSeconds }
        return end
    }
}
