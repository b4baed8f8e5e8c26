import Base
import KV

/// Benchmarks of ranges: a command's path through client and host, and the in-memory engine.
enum RangeScenarios {
    static var all: [Scenario] {
        [
            Scenario(
                name: "range.command.100",
                what: "propose, send, apply, respond and complete; batches of 100 commands",
                run: { commands($0, batch: 100) }),
            Scenario(
                name: "range.command.1",
                what: "the same, one command per batch", run: { commands($0, batch: 1) }),
            Scenario(
                name: "range.question",
                what: "query, respond and complete; 100 queries per turn", run: queries),
            Scenario(
                name: "engine.put", what: "a new key among 100,000, 40 bytes, value 100 bytes",
                run: { engine($0, .put) }),
            Scenario(
                name: "engine.get", what: "a value among 100,000, copied", run: { engine($0, .get) }
            ),
            Scenario(
                name: "engine.queue",
                what: "put at the end and delete at the front of 1,000 queues in turn",
                run: { engine($0, .queue) }),
        ]
    }

    /// A minimal state machine that only counts, so that the benchmark measures the round trip
    /// itself.
    final class CountingMachine: RangeMachine {
        private var sum: UInt64 = 0

        func apply(_ command: RawSpan, at position: ApplyPosition, output: MachineOutput) {
            sum &+= UInt64(command.byteCount)
            output.result.append(bigEndian: UInt32(truncatingIfNeeded: sum))
        }

        func applyDue(at position: ApplyPosition, output: MachineOutput) {}
        var nextDue: WallTime { .distantFuture }

        func query(_ query: RawSpan, ticket: QueryTicket, output: MachineOutput) {
            output.respond(ticket) { $0.append(bigEndian: sum) }
        }

        func receive(
            _ kind: MessageKind, _ body: RawSpan, from address: WorkerAddress, output: MachineOutput
        ) {}
        func completeRead(_ token: UInt64, values: [[UInt8]?], output: MachineOutput) {}
        func leadershipChanged(_ position: ApplyPosition?, output: MachineOutput) {}
        func load(key: RawSpan, value: RawSpan) {}
        func splitKey(near key: [UInt8]) -> [UInt8]? { nil }
        var middleKey: [UInt8]? { nil }
        func splitOff(at key: [UInt8], output: MachineOutput) -> any RangeMachine {
            CountingMachine()
        }
    }

    /// One worker that sends mail to itself.
    final class Loop {
        let address = WorkerAddress(node: NodeID(1), worker: WorkerIndex(0))
        let sendBuffer = SendBuffer()
        let client: RangeClient
        let host: RangeHost
        let completions = CompletionList()
        var now = Instant(nanoseconds: 1)
        var mail = ByteWriter(capacity: 1 << 16)

        init() {
            let list = RangeMap.initialRanges(
                store: .inbox, count: 8, node: address.node, workers: 1)
            client = RangeClient(
                address: address, epoch: LivenessEpoch(1), map: RangeMap(list), seed: 1)
            host = RangeHost(
                address: address, workers: 1, sendBuffer: sendBuffer, map: RangeMap(list), seed: 1)
            for descriptor in list { host.add(descriptor, machine: CountingMachine()) }
        }

        /// Flushes the pending requests, applies them, and consumes the responses. Returns a
        /// checksum.
        func roundTrip() -> UInt64 {
            client.flush(sendBuffer, now: now)
            carry()
            _ = host.turn(now: now, wallTime: WallTime(milliseconds: 1))
            carry()
            var sum: UInt64 = 0
            completions.forEach { sum &+= $0.token &+ UInt64($1.byteCount) }
            completions.removeAll()
            now = now + .microseconds(100)
            return sum
        }

        private func carry() {
            let block = sendBuffer.block(to: address)
            mail.removeAll()
            mail.append(block.bytes.bytes)
            block.bytes.removeAll()
            _ = SendBuffer.forEachFrame(in: mail.bytes) { kind, body in
                if kind == .proposal || kind == .query {
                    host.receive(kind, body, from: address, now: now)
                } else {
                    client.receive(kind, body, from: address, now: now, completions: completions)
                }
            }
        }
    }

    static func key(_ number: Int, bucket: UInt16) -> [UInt8] {
        var writer = ByteWriter()
        writer.append(bigEndian: bucket)
        writer.append(keyString: Array("tenant-a".utf8))
        writer.append(keyString: Array("device-0000-1111".utf8))
        writer.append(3)
        writer.append(bigEndian: UInt64(number))
        return writer.array
    }

    static func commands(_ count: Int, batch: Int) -> UInt64 {
        let loop = Loop()
        var sum: UInt64 = 0
        // All keys are in one range, like the commands of one session or connection.
        let keys = (0..<64).map { key($0, bucket: 0x1234) }
        let command = [UInt8](repeating: 7, count: 64)
        var done = 0
        while done < count {
            for index in 0..<batch {
                let refusal = loop.client.propose(
                    .inbox, key: keys[index & 63], token: UInt64(done + index), now: loop.now
                ) { $0.append(command) }
                if refusal != nil { sum &+= 1 << 60 }
            }
            sum &+= loop.roundTrip()
            done += batch
        }
        return sum
    }

    @Sendable
    static func queries(_ count: Int) -> UInt64 {
        let loop = Loop()
        var sum: UInt64 = 0
        let keys = (0..<64).map { key($0, bucket: 0x1234) }
        let query = [UInt8](repeating: 7, count: 32)
        var done = 0
        while done < count {
            for index in 0..<100 {
                let refusal = loop.client.query(
                    .inbox, key: keys[index & 63], token: UInt64(done + index), now: loop.now
                ) { $0.append(query) }
                if refusal != nil { sum &+= 1 << 60 }
            }
            sum &+= loop.roundTrip()
            done += 100
        }
        return sum
    }

    private static func put(_ key: [UInt8], _ value: [UInt8], _ engine: MemoryEngine) {
        key.withRawSpan { key in value.withRawSpan { engine.put(key, $0) } }
    }

    enum EngineWork { case put, get, queue }

    /// Keys for the entries of 1,000 queues, interleaved round-robin.
    private static let keys: [[UInt8]] = {
        var random = SeededRandom(seed: 1)
        let buckets = (0..<1000).map { _ in UInt16(random.below(65_536)) }
        return (0..<100_000).map { key($0, bucket: buckets[$0 % 1000]) }
    }()

    private static let value = [UInt8](repeating: 9, count: 100)

    /// An engine that holds all keys and values. Scenarios run sequentially on one thread.
    private nonisolated(unsafe) static let full: MemoryEngine = {
        let engine = MemoryEngine()
        for key in keys { put(key, value, engine) }
        return engine
    }()

    static func engine(_ count: Int, _ work: EngineWork) -> UInt64 {
        let size = keys.count
        var random = SeededRandom(seed: 1)
        var engine = work == .get ? full : MemoryEngine()
        var sum: UInt64 = 0
        switch work {
        case .put:
            for index in 0..<count {
                // Start with an empty engine every 100,000 keys, so that it is half full on
                // average.
                if index % size == 0 { engine = MemoryEngine() }
                put(keys[index % size], value, engine)
            }
        case .get:
            for _ in 0..<count {
                let found = keys[random.below(size)].withRawSpan { engine.look($0) }
                if case .value(let value) = found { sum &+= UInt64(value.count) }
            }
        case .queue:
            var batch = WriteBatch()
            for index in 0..<count {
                batch.removeAll()
                batch.put(key: keys[index % size], value: value)
                if index >= 20_000 { batch.delete(key: keys[(index - 20_000) % size]) }
                engine.apply(batch)
            }
        }
        return sum &+ UInt64(engine.count)
    }
}
