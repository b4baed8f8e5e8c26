import Base
import Sinks

private let tenant = WorkloadKind.sources.tenant

/// A real source that reads the log of another system. Checks that a persistent subscriber gets
/// every record, and the first copies in order.
final class SourceWorkload: Workload {
    /// The records are the numbers below `end`.
    private final class Log {
        var end = 0
        var committed = 0
    }

    private final class Consumer: SourceConnector {
        private let log: Log
        private let runtime: RigRuntime
        private var next = 0

        init(_ log: Log, _ runtime: RigRuntime) {
            self.log = log
            self.runtime = runtime
        }

        var descriptor: Int32? { nil }

        func maintain() {}
        func close() {}

        func receive(waiting span: Duration) -> SourceBatch {
            if log.committed == log.end { runtime.wait(for: span) }
            var batch = SourceBatch()
            batch.messages = (log.committed..<log.end).map {
                SinkMessage(topic: Array("records".utf8), payload: Array("\($0)".utf8))
            }
            next = log.end
            return batch
        }

        func commit() { if runtime.isAlive { log.committed = max(log.committed, next) } }
    }

    private let world: World
    private let log = Log()
    private let receiver: SteadyClient

    init(_ world: World) {
        self.world = world
        receiver = SteadyClient(
            world.rig, in: tenant, "app", .subscriber("records"), isStored: true)
        world.services.connectors[tenant] = { [log] in Consumer(log, $0) }
    }

    func prepare() {
        world.put(
            .source, in: tenant,
            [#""topics": ["records"]"#, #""mqtt": {"address": "model.invalid"}"#])
    }

    var isSettled: Bool { receiver.actor.isSettled && log.committed == log.end }

    func act(_ random: inout SeededRandom, _ journal: inout Journal) {
        receiver.act(&random, &journal)
        if world.publishes(&random) { log.end += 1 }
    }

    func verify(_ journal: inout Journal) {
        var next = 0
        for number in receiver.client.received.compactMap({ Int($0.payload) }) where number >= next
        {
            if number > next { journal.fail("record \(number) came before record \(next)") }
            next = number + 1
        }
        if next < log.end { journal.fail("record \(next) is lost") }
    }
}
