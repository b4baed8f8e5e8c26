import Base
import EventLoops
import MQTT
import PerfLoad
import PerfReport
import TestKit
import Testing

extension LoadOptions {
    /// A run of a few tenths of a second.
    static func brief(_ address: ListenerAddress) -> LoadOptions {
        var options = LoadOptions(target: TargetOptions(addresses: [address]))
        options.warmUp = .zero
        options.duration = .milliseconds(120)
        // The drain ends as soon as all messages have arrived. The limit is high for busy hosts.
        options.drain = .seconds(60)
        options.publishers = 3
        options.subscribers = 3
        options.perSecond = 4000
        options.payloadBytes = 40
        return options
    }
}

/// Runs an action when the measured phase begins, and records the run's outcome.
private final class Interruption: RunObserver {
    private let action: () -> Void
    private(set) var outcome: LoadOutcome?

    init(_ action: @escaping () -> Void) { self.action = action }

    func began(_ phase: String) { if phase == "measured" { action() } }
    func head(_ head: RunHead) {}
    func sample(_ sample: RunSample) {}
    func fault(_ fault: RunFault) {}
    func end(_ end: RunEnd, _ outcome: LoadOutcome) { self.outcome = outcome }
}

@Suite("Detection of broker faults")
struct CheckingTests {
    @Test("each fault shows only in its own counter", arguments: MessageFault.allCases)
    func faults(fault: MessageFault) throws {
        let broker = try FaultyBroker(fault)
        var options = LoadOptions.brief(broker.address)
        if fault != .none { options.drain = .seconds(2) }
        let end = try Throughput(.pair, options).run(RunMemory())
        #expect(end.sent >= 300)
        let tenth = end.sent / 10
        let found = [
            MessageFault.loss: end.lost, .duplicate: end.duplicates,
            .order: end.orderViolations, .corrupt: end.corrupt ?? 0,
            .misroute: end.misrouted ?? 0,
        ]
        for (kind, count) in found {
            // A misrouted message is also lost for its intended subscriber.
            let isMeant = kind == fault || fault == .misroute && kind == .loss
            // A message that is held back at the very end is never sent, so it counts as lost and
            // not as out of order.
            let span = isMeant ? tenth - 4...tenth + 1 : 0...(fault == .order ? 3 : 0)
            #expect(span.contains(count), "\(kind): \(count) of \(end.sent)")
        }
        #expect(end.expected == end.sent)
        if fault == .none { #expect(end.received == end.sent) }
    }

    @Test("the results and the report name the first lost message")
    func firstLost() throws {
        let broker = try FaultyBroker(.loss)
        var options = LoadOptions.brief(broker.address)
        options.publishers = 1
        options.subscribers = 1
        options.drain = .seconds(2)
        var record = RunRecord(head: RunHead())
        record.end = try Throughput(.pair, options).run(RunMemory())
        #expect(record.end?.firstLost?.map(\.sequence) == [9])
        let read = try RunRecordReader.read(record.text(), file: "runs")
        #expect(ReportPage(runs: read).html().contains("First lost: message 9 of "))
    }

    @Test("QoS 1 waits for its acknowledgements, and a full window sends no more")
    func window() throws {
        let broker = try FaultyBroker(.none)
        var options = LoadOptions.brief(broker.address)
        options.qos = .atLeastOnce
        options.subscribeQoS = .atMostOnce
        options.perSecond = 0
        options.window = 5
        let memory = RunMemory()
        let end = try Throughput(.pair, options).run(memory)
        #expect(end.lost == 0 && end.duplicates == 0)
        #expect(memory.outcome?.counters.acknowledged == memory.outcome?.counters.sent)
        #expect(memory.outcome?.acknowledgement.count ?? 0 > 0)
    }

    @Test("unacknowledged messages fail the run and produce a warning")
    func unacknowledged() throws {
        let broker = try FaultyBroker(.none)
        var options = LoadOptions.brief(broker.address)
        // This broker does not implement QoS 2.
        options.qos = .exactlyOnce
        options.subscribeQoS = .atMostOnce
        options.limit = 15
        // The run ends with the last message.
        options.duration = .seconds(60)
        options.drain = .seconds(1)
        let memory = RunMemory()
        let end = try Throughput(.pair, options).run(memory)
        #expect(memory.outcome?.counters.unacknowledged == 15)
        #expect(memory.outcome?.isFaulty(end) == true)
        #expect(end.warnings?.contains { $0.contains("never acknowledged") } == true)
    }

    @Test("a WebSocket ping gets a pong")
    func pinged() throws {
        let broker = try FaultyBroker { PingingHandler($0) }
        var options = LoadOptions.brief(broker.address)
        options.target.webSocketPath = "/mqtt"
        let memory = RunMemory()
        let end = try Connections(.open, clients: 2, options).run(memory)
        #expect(end.connections == 2)
        #expect(memory.outcome?.counters.protocolErrors == 0)
    }

    @Test("a lag window advances without loss, also across loops", arguments: [1, 2])
    func lag(loops: Int) throws {
        let broker = try FaultyBroker(.none)
        var options = LoadOptions.brief(broker.address)
        options.perSecond = 0
        options.lag = 20
        options.loops = loops
        let end = try Throughput(.fanOut, options).run(RunMemory())
        #expect(end.lost == 0)
        #expect(end.received == end.sent * 3)
        #expect(end.sent > 60, "the windows move: \(end.sent)")
    }

    @Test("a lag window whose messages were lost is reset with a warning")
    func lagWithLoss() throws {
        let broker = try FaultyBroker(.loss)
        var options = LoadOptions.brief(broker.address)
        options.publishers = 1
        options.perSecond = 0
        options.lag = 2
        options.duration = .milliseconds(900)
        options.drain = .seconds(1)
        let memory = RunMemory()
        let end = try Throughput(.pair, options).run(memory)
        #expect(memory.outcome?.counters.lagResets ?? 0 > 0)
        #expect(end.warnings?.contains { $0.contains("lag") } == true)
        #expect(end.lost > 1)
    }

    @Test("equal seeds send equal messages, and messages of another seed are ignored")
    func seeds() throws {
        let broker = try FaultyBroker(.none)
        var options = LoadOptions.brief(broker.address)
        options.limit = 60
        let first = try Throughput(.pair, options).run(RunMemory())
        #expect(first.sent == 60)
        #expect(first.received == 60)
        options.seed = 2
        var groups = TrafficShape.pair.groups(options)
        // A subscriber of seed 2 ignores messages that are tagged with seed 1.
        groups.removeLast()
        options.limit = 0
        options.drain = .zero
        let listening = try Throughput(name: "sub", groups: groups, options).run(RunMemory())
        #expect(listening.received == 0)
    }

    @Test(
        "with external publishers, messages are intact, and gaps and silent streams are losses",
        arguments: [MessageFault.none, .loss])
    func elsewhere(fault: MessageFault) throws {
        let broker = try FaultyBroker(fault)
        var options = LoadOptions.brief(broker.address)
        let publishing = options
        options.subscribers = 1
        options.drain = .seconds(2)
        var groups = TrafficShape.subscribe.groups(options)
        groups[0].subscriptions[0].filter = TextPattern("\(options.prefix)/#")
        groups[0].expectation = .every(first: 0, streams: 4)
        var sent = 0
        let observer = Interruption {
            sent = (try? Throughput(.publish, publishing).run(RunMemory()).sent) ?? 0
        }
        let end = try Throughput(name: "sub", groups: groups, options).run(observer)
        #expect(sent >= 300)
        #expect(end.corrupt == 0 && end.misrouted == 0)
        if fault == .none {
            #expect(end.received == sent)
            #expect(end.lost == 1)
        } else {
            // Losses after the last received message cannot be detected.
            #expect((sent / 10 - 4...sent / 10 + 1).contains(end.lost), "\(end.lost) of \(sent)")
        }
    }

    @Test("a message that was due but never sent counts its wait as latency")
    func unsent() throws {
        let broker = try FaultyBroker(.loss)
        var options = LoadOptions.brief(broker.address)
        // Two losses close a publisher's window.
        options.lag = 2
        options.drain = .seconds(1)
        let memory = RunMemory()
        let end = try Throughput(.pair, options).run(memory)
        let unsent = Int(memory.outcome?.counters.unsent ?? 0)
        #expect(unsent > 0)
        #expect(end.latency?.count == end.received + unsent)
        #expect(end.warnings?.contains { $0.contains("never sent") } == true)
    }

    @Test("a run with a message limit measures from the first message")
    func limit() throws {
        let broker = try FaultyBroker(.none)
        var options = LoadOptions.brief(broker.address)
        options.limit = 60
        options.warmUp = .seconds(1)
        // The run ends with the last message.
        options.duration = .seconds(60)
        let end = try Throughput(.pair, options).run(RunMemory())
        #expect(end.latency?.count == 60)
    }

    @Test("loss fails the run if both sides use QoS 1, regardless of the global options")
    func promises() throws {
        let broker = try FaultyBroker(.loss)
        var options = LoadOptions.brief(broker.address)
        options.drain = .seconds(1)
        let memory = RunMemory()
        let pair = try Throughput(.pair, options).run(memory)
        #expect(pair.lost > 0)
        #expect(memory.outcome?.isFaulty(pair) == false)

        let preset = try #require(Preset("true_2k_2k_q1_p32_100mps")).scaled(0.01)
        let end = try preset.run(options, memory)
        #expect(memory.outcome?.isFaulty(end) == true)

        options.perSecond = 20_000
        let (groups, rates) = Mixed.make(options, devices: 40)
        let mixed = Throughput(name: "mixed", groups: groups, rates: rates, options)
        let mixedEnd = try mixed.run(memory)
        let promised = memory.outcome?.lostPromised ?? 0
        #expect(promised > 0 && promised < mixedEnd.lost)
    }

    @Test("a broker that stops during a run fails the run")
    func ended() throws {
        var broker: FaultyBroker? = try FaultyBroker(.none)
        var options = LoadOptions.brief(try #require(broker?.address))
        options.drain = .seconds(1)
        let observer = Interruption { broker = nil }
        let end = try Throughput(.pair, options).run(observer)
        #expect(observer.outcome?.counters.abandoned == 6)
        #expect(observer.outcome?.isFaulty(end) == true)
    }

    @Test("no CPU usage is reported for a process that does not exist")
    func gone() throws {
        let broker = try FaultyBroker(.none)
        var options = LoadOptions.brief(broker.address)
        options.brokerPIDs = [0x3FFF_FFFF]
        let end = try Throughput(.pair, options).run(RunMemory())
        #expect(end.received > 0)
        #expect(end.cpuPerMessage == nil && end.brokerCPUCores == nil)
    }

    @Test("connecting to a stopped broker fails with a reason and the address")
    func refused() throws {
        let gone = try FaultyBroker(.none).address
        let error = #expect(throws: ScenarioError.self) {
            try Throughput(.pair, .brief(gone)).run(RunMemory())
        }
        #expect(error?.description.contains("connection refused (\(gone.text))") == true)
    }
}
