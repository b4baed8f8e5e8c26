import Base
import Broker
import Dist
import KV
import Policy
import Retain
import Testing

/// Pins the bytes that only a state machine reads or writes, by running it.
@Suite("Recorded exchanges with state machines")
struct MachineTranscriptTests {
    private let tenant = Array("acme".utf8)
    private let topic = Array("a/b".utf8)

    @Test("the inbox store writes its recorded results, responses, pushes and rows")
    func inbox() throws {
        try RecordFile("inbox-machine").expect(try InboxScript().run())
    }

    @Test("the dist store reads and writes its recorded bytes")
    func dist() throws {
        let stamp = DistRangeStamp(range: RangeID(store: .dist, number: 11), boundaryVersion: 12)
        let machine = DistMachine(
            DistMachineOptions(
                stamp: stamp, startKey: [], workers: [Transcript.home],
                patches: BroadcastLog(members: 1).member(0), seed: 1))
        let transcript = Transcript(machine)
        func apply(_ name: String, _ build: (inout RouteCommandEncoder) -> Void) {
            var command = RouteCommandEncoder()
            build(&command)
            transcript.apply(name, command.writer.array)
            transcript.note("> changes for caches", machine.takeChanges() ?? [])
        }
        _ = machine.takeChanges()
        for route in routes { apply("add") { $0.add(route, membersMax: 17) } }
        for areas in [MatchAreas.exact, .wildcard, .both] {
            transcript.ask("match \(areas)", match(areas))
        }
        transcript.noteRows()
        apply("remove") { $0.remove(routes[1]) }
        apply("fence") { $0.fence(NodeID(18), through: LivenessEpoch(19)) }
        transcript.noteRows()
        try RecordFile("dist-machine").expect(transcript.lines)
    }

    private var routes: [Route] {
        let transient = RouteReceiver.transient(
            address: Transcript.peer, epoch: LivenessEpoch(13), token: 14)
        let stored = RouteReceiver.stored(
            clientID: Array("anna".utf8), incarnation: 15, options: 0x2E, subscriptionID: 16)
        let group = RouteGroup(kind: .ordered, name: Array("g".utf8))
        return [transient, stored].map { Route(tenant: tenant, filter: topic, receiver: $0) }
            + [transient, stored].map {
                Route(tenant: tenant, filter: Array("a/+".utf8), group: group, receiver: $0)
            }
    }

    private func match(_ areas: MatchAreas) -> [UInt8] {
        Codec.written { writer in
            let mark = DistQuery.beginMatch(&writer)
            topic.withUnsafeBytes {
                DistQuery.appendTopic(
                    tenant: tenant, topic: $0, areas: areas, isWhole: areas == .both, into: &writer)
            }
            DistQuery.endMatch(&writer, at: mark, count: 1)
        }
    }

    @Test("the retain store reads and writes its recorded bytes")
    func retain() throws {
        let transcript = Transcript(RetainMachine())
        func apply(_ name: String, _ build: (inout RetainCommandEncoder) -> Void) {
            var command = RetainCommandEncoder()
            build(&command)
            transcript.apply(name, command.writer.array)
        }
        let record = InboxScript.record
        let other = Array("a/c".utf8)
        let will = WillCondition(
            publisherHash: 11, endedAt: WallTime(milliseconds: 1_700_000_000_012),
            dispatchedAt: WallTime(milliseconds: 1_700_000_000_013))
        apply("set") { $0.set(tenant: tenant, topic: other, record: record.span.bytes) }
        apply("set a will") {
            $0.set(
                tenant: tenant, topic: topic, record: record.span.bytes, expirySeconds: 14,
                topicsMax: 15, bytesMax: 1_600,
                source: OutboxSource(identity: 17, origin: 18, sequence: 19), will: will)
        }
        askForPages(transcript)
        transcript.noteRows()
        apply("clear if old") { $0.clear(tenant: tenant, topic: topic, ageSeconds: 20) }
        apply("clear with a condition") { $0.clear(tenant: tenant, topic: topic, will: will) }
        apply("clear") { $0.clear(tenant: tenant, topic: topic) }
        apply("expire tenant") { $0.expireTenant(tenant) }
        let author = RetainWriter(WorkerAddress(node: NodeID(21), worker: WorkerIndex(22)))
        apply("clear with a writer") {
            $0 = RetainCommandEncoder(author: author)
            $0.clear(tenant: tenant, topic: topic)
        }
        apply("set with a writer") {
            $0 = RetainCommandEncoder(author: author)
            $0.set(tenant: tenant, topic: topic, record: record.span.bytes)
        }
        transcript.noteRows()
        try RecordFile("retain-machine").expect(transcript.lines)
    }

    private func askForPages(_ transcript: Transcript) {
        let filter = Array("a/#".utf8)
        let match = Codec.written {
            RetainQuery.writeMatch(
                tenant: tenant, filter: filter, cursor: topic, messagesMax: 1, bytesMax: 900,
                into: &$0)
        }
        let list = Codec.written {
            RetainQuery.writeList(tenant: tenant, filter: filter, messagesMax: 7, into: &$0)
        }
        transcript.ask("match", match)
        transcript.ask("list", list)
        let probe = Codec.written {
            RetainProbe.begin(tenant: tenant, into: &$0)
            $0.append(lengthPrefixed16: topic)
            $0.append(lengthPrefixed16: Array("a/x".utf8))
        }
        transcript.ask("probe", probe)
    }

    @Test("the system store writes its recorded results and rows")
    func system() throws {
        let machine = SystemMachine(
            NodeRegistryMachine(loops: []), node: NodeID(1), epoch: LivenessEpoch(1)
        ) { _, _ in }
        let transcript = Transcript(machine)
        let address = ListenAddress.ip(.v4Loopback, port: 7946)
        let found = NodeRegistryCommand.found([(NodeID(1), address)], votersMax: 3)
        transcript.apply("found", found.encoded)
        let stream = StoredStream("readings", in: .standard, number: 11, topics: ["a/#"])
        let group = StoredGroup("ingest", in: .standard, filter: "a/+")
        for change in try [StoredChange.put(stream), .put(group), .put(group, if: .absent)] {
            transcript.apply("put", Codec.written { SystemMachine.encode([change], into: &$0) })
        }
        transcript.noteRows()
        try RecordFile("system-machine").expect(transcript.lines)
    }
}
