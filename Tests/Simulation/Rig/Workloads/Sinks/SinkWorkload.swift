import Base
import Policy
import SinkRuntime

private let tenant = WorkloadKind.sinks.tenant

/// A real sink with a `ModelDestination`, which an operator edits under load. Checks that:
/// - The destination gets every acknowledged message, unless it refuses that message, or was down
///   when the message exceeded `outageMaxAge`. The first copies of a topic are in order.
/// - Exactly the refused messages become dead letters.
/// - The sink works again during an outage if the cluster does, and its queue is empty at the end.
final class SinkWorkload: Workload {
    private static let filter = "data/#"
    private static let topicCount = 6
    private static let silenceMax = 4_000
    /// Each action begins under the full load, which lasts this long.
    private static let burstTime = 500

    private let world: World
    private let sender: SteadyClient
    private let destination = ModelDestination()
    private var record: StoredConnector?
    private var readsStream: Bool
    private var batchMessages = 100
    /// With `changesCondition`, the topics end with this number, and `where` selects only those.
    private var generation = 0
    /// Set while `where` changes, because a message of that time may meet either condition.
    private var isPublisherHeld = false
    private var delivered: Set<String> = []
    private var order = ArrivalOrder()
    /// When the sink last had no reason to be late.
    private var excusedAt = 0
    private var outageEnd = 0
    private var burstEnd = 0
    private var letters: Set<String> = []

    init(_ world: World) {
        self.world = world
        sender = SteadyClient(world.rig, in: tenant, "gateway", .publisher, isStored: true)
        readsStream = world.scenario.has(.sinkReadsStream)
        destination.refusesByClosing = world.scenario.has(.refusesByClosing)
        world.services.connectors[tenant] = { [destination] in
            ModelDestination.Connection(destination, $0)
        }
    }

    private var fullFilter: String { world.fullName(Self.filter, in: tenant) }

    private var topicSuffix: String {
        world.scenario.has(.changesCondition) ? "-\(generation)." : ""
    }

    func prepare() {
        var stream = StoredStream("history", in: tenant, number: 1, topics: [fullFilter])
        stream.partitions = 1 + world.random.below(4)
        stream.bytes = stream.partitions << 20
        if readsStream || world.scenario.has(.addSinkStream) { world.put(stream) }
        define()
    }

    private func define() {
        var fields = [
            #""topics": ["\#(fullFilter)"]"#, #""custom": {"name": "model"}"#,
            #""partitions": \#(world.scenario[.partitions])"#,
            #""batch": {"messages": \#(batchMessages)}"#,
        ]
        if !topicSuffix.isEmpty { fields.append(#""where": "topic contains '\#(topicSuffix)'""#) }
        if readsStream {
            fields.append(#""from": {"stream": "history", "start": "latest"}"#)
        } else if world.scenario.has(.outageMaxAgeSeconds) {
            fields.append(#""outageMaxAge": "\#(world.scenario[.outageMaxAgeSeconds])s""#)
        }
        record = world.put(.sink, in: tenant, fields)
    }

    var isSettled: Bool { sender.actor.isSettled }

    func act(_ random: inout SeededRandom, _ journal: inout Journal) {
        sender.act(&random, &journal)
        if sender.canPublish, !isPublisherHeld,
            world.publishes(&random) || world.isLoaded && world.now < burstEnd
        {
            let payload = sender.actor.publish(
                "data/\(random.below(Self.topicCount))\(topicSuffix)", .atLeastOnce, world.now,
                &journal)
            if random.chance(percent: world.scenario[.poisonPercent]) {
                destination.poison.insert(payload)
            }
        }
        for arrival in exchange(&destination.arrivals, with: []) {
            let payload = arrival.payload
            guard delivered.insert(payload).inserted else {
                if world.scenario.has(.forbidsSinkRepeats) { journal.fail("\(payload) came twice") }
                continue
            }
            excusedAt = world.now
            if journal.position(of: payload) == nil { journal.fail("'\(payload)' was never sent") }
            if let last = order.record(payload, key: arrival.topic, journal) {
                journal.fail("\(payload) came after \(last)")
            }
        }
        if !world.history.mustServe
            || sender.client.acknowledgedInOrder.last.map(delivered.contains) != false
        {
            excusedAt = world.now
        }
        if world.now > excusedAt + Self.silenceMax {
            journal.fail("nothing has come since \(excusedAt), although the cluster serves")
        }
    }

    func perform(_ action: Fault) {
        burstEnd = world.now + Self.burstTime
        switch action.kind {
        case .destinationOutage:
            destination.outageCount += 1
            world.wait(action.length)
            destination.outageCount -= 1
            outageEnd = world.now
        case .editSink where action.amount % 2 == 0:
            setPaused(true)
            world.wait(action.length)
            setPaused(false)
        case .editSink where world.scenario.has(.changesCondition): changeCondition()
        case .editSink:
            batchMessages = 1 + action.amount % 5
            define()
        case .addSinkStream, .removeSinkStream:
            readsStream = action.kind == .addSinkStream
            define()
        case .replayLetters:
            guard let record else { return }
            _ = world.operate {
                try SinkAdministration(role: .sink, channel: $0).deadLetters(of: record).replay(
                    limit: 3)
            }
        default: break
        }
    }

    private func changeCondition() {
        guard !exchange(&isPublisherHeld, with: true) else { return }
        world.retry("the publisher's acknowledgements") { sender.client.sending.isEmpty }
        generation += 1
        define()
        isPublisherHeld = false
        burstEnd = world.now + Self.burstTime
    }

    private func setPaused(_ isPaused: Bool) {
        world.insist(on: "a pause of the sink") {
            try SinkAdministration(role: .sink, channel: $0).setPaused(isPaused, tenant.text)
        }
    }

    private func awaitDrain() {
        var partitions: [ConnectorStatus.Partition]?
        world.retry(
            "the sink to drain: \(partitions?.map(\.report) ?? [])"
        ) {
            partitions = try? world.operate { channel in
                let stored = channel.configuration.snapshot.connectors.filter {
                    $0.record.tenant == tenant
                }
                return try SinkAdministration(role: .sink, channel: channel).status(of: stored)
                    .flatMap(\.partitions)
            }.get()
            return partitions?.allSatisfy { $0.queue.isBacklogKnown && $0.queue.messages == 0 }
                == true
        }
    }

    func finish() {
        awaitDrain()
        if let record { letters = world.letters(of: .connector(record)) }
    }

    func verify(_ journal: inout Journal) {
        journal.recordAcknowledged(sender.actor)
        for payload in letters.subtracting(destination.poison).sorted() {
            journal.fail("\(payload) is a dead letter without a reason")
        }
        let ageMax = 1_000 * world.scenario[.outageMaxAgeSeconds]
        var missingCount = 0
        for message in journal.acknowledged(Self.filter) {
            let hasArrived =
                delivered.contains(message.payload) || letters.contains(message.payload)
            if !hasArrived { missingCount += 1 }
            journal.expectDelivery(
                hasArrived, isExcused: ageMax > 0 && message.step + ageMax <= outageEnd,
                "\(message.payload) is lost, sent at \(message.step)")
        }
        let counted = world.dropCount(of: tenant)
        if counted < missingCount {
            journal.fail("\(missingCount) messages are missing, but \(counted) drops are counted")
        }
    }
}
