import FoundationEssentials
import Glibc
import Synchronization

/// Runs one scenario against several brokers in turn, so that drift on the host affects all of them
/// equally.
///
/// It starts the brokers and always stops them: after each run, when a run fails, and when a signal
/// terminates the program. The caller defines what a run does.
package struct Comparison: Sendable {
    /// The order in which the brokers run within a round.
    package enum Order: String, Sendable, CaseIterable {
        /// A B, A B…
        case alternating
        /// A B, B A…, which cancels out steady drift.
        case mirrored
    }

    /// The number of rounds and how they are run.
    package struct Options: Sendable {
        package static let roundsMax = 1_000
        /// Each round runs every broker once.
        package var rounds: Int
        package var order: Order
        /// Whether each broker is started once and kept, instead of restarted for each run. Its
        /// memory use then reflects all earlier runs.
        package var keepsBrokers: Bool
        /// The parent of the brokers' directories.
        package var directory: String

        package init(
            rounds: Int = 8, order: Order = .mirrored, keepsBrokers: Bool = false,
            directory: String = FileManager.default.temporaryDirectory.path
        ) {
            self.rounds = rounds
            self.order = order
            self.keepsBrokers = keepsBrokers
            self.directory = directory
        }
    }

    /// Measures a running broker. `number` counts the runs from 1.
    package typealias Run = (_ broker: StartedBroker, _ number: Int) throws -> RunRecord

    package let brokers: [BrokerSpec]
    package let options: Options

    package init(brokers: [BrokerSpec], options: Options) {
        self.brokers = brokers
        self.options = options
    }

    /// The indices of the brokers, in the order in which they run.
    package var turns: [Int] {
        let rounds = min(max(options.rounds, 1), Options.roundsMax)
        return (0..<rounds).flatMap { round in
            let indices = Array(brokers.indices)
            switch options.order {
            case .alternating: return indices
            case .mirrored: return round % 2 == 0 ? indices : indices.reversed()
            }
        }
    }

    /// Returns all runs in execution order, with the broker's metadata filled in. SIGINT, SIGTERM
    /// or SIGHUP stops the brokers and exits the program.
    package func run(_ measure: Run) throws -> [RunRecord] {
        try run(signals: [SIGINT, SIGTERM, SIGHUP], onSignal: { _exit(128 + $0) }, measure)
    }

    /// `onSignal` is called after the brokers have stopped. `onFailure` is called when a broker or
    /// its run fails. If it returns, the comparison continues without that broker.
    package func run(
        signals: [Int32], onSignal: @escaping @Sendable (Int32) -> Void,
        onFailure: (any Error) throws -> Void = { throw $0 }, _ measure: Run
    ) throws -> [RunRecord] {
        let table = RunningTable()
        let signalGuard = SignalGuard(signals) { number in
            table.endAll()
            onSignal(number)
        }
        defer {
            table.endAll()
            signalGuard?.cancel()
        }
        var records: [RunRecord] = []
        var failed: Set<Int> = []
        for (index, turn) in turns.enumerated() where !failed.contains(turn) {
            do {
                let broker = try table.broker(brokers[turn], in: options.directory)
                var record = try measure(broker, index + 1)
                record.head.broker = broker.description
                guard broker.isRunning else {
                    throw ComparisonError(
                        subject: broker.spec.name,
                        reason: "exited during run \(index + 1)\n\(broker.log)")
                }
                records.append(record)
            } catch {
                try onFailure(error)
                failed.insert(turn)
            }
            if !options.keepsBrokers || failed.contains(turn) { table.end(brokers[turn].name) }
        }
        return records
    }
}

/// The running brokers. The comparison thread starts and stops them. The signal thread stops all of
/// them, after which no broker can be started.
private final class RunningTable: Sendable {
    private struct Contents {
        var brokers: [String: StartedBroker] = [:]
        /// Whether a broker is starting and is not in `brokers` yet.
        var isStarting = false
        var isEnding = false
    }

    private let contents = Mutex(Contents())
    private static let startMillisecondsMax = 30_000

    /// Returns the running broker for `spec`, or starts one.
    func broker(_ spec: BrokerSpec, in directory: String) throws -> StartedBroker {
        if let running = contents.withLock({ $0.brokers[spec.name] }) { return running }
        let mayStart = contents.withLock { contents in
            contents.isStarting = !contents.isEnding
            return contents.isStarting
        }
        guard mayStart else {
            throw ComparisonError(subject: spec.name, reason: "the comparison was cancelled")
        }
        defer { contents.withLock { $0.isStarting = false } }
        let broker = try StartedBroker.start(spec, in: directory) {
            contents.withLock { $0.isEnding }
        }
        contents.withLock { $0.brokers[spec.name] = broker }
        return broker
    }

    /// Stops a broker. It stays in the table until it has exited, so that a concurrent signal still
    /// finds it.
    func end(_ name: String) {
        contents.withLock { $0.brokers[name] }?.end()
        contents.withLock { _ = $0.brokers.removeValue(forKey: name) }
    }

    func endAll() {
        contents.withLock { $0.isEnding = true }
        let deadline = MonotonicClock.milliseconds() + Self.startMillisecondsMax
        while contents.withLock({ $0.isStarting }), MonotonicClock.milliseconds() < deadline {
            poll(nil, 0, 5)
        }
        for broker in contents.withLock({ Array($0.brokers.values) }) { broker.end() }
    }
}
