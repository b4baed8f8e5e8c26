import Base
import EventLoops
import Glibc
import MQTT
import NodeRuntime
import NodeSetup
import Policy
import TestKit
import Testing

/// Counts the workers that a node creates, each of which reads `wanted` on its own thread. Every
/// worker after the first is delayed.
private final class SlowStart: EventSink {
    private let threads = Guarded<Set<pthread_t>>([])
    private let made = Guarded(0)
    private let madeBefore = Guarded<Int?>(nil)

    var wanted: EventMask {
        let (isFirstRead, before) = threads.withLock {
            ($0.insert(pthread_self()).inserted, $0.count - 1)
        }
        guard isFirstRead else { return EventMask() }
        for _ in 0..<(before * 10_000) { sched_yield() }
        made.withLock { $0 += 1 }
        return EventMask()
    }

    func receive(_ records: [EventRecord]) {}

    /// Records that a worker has started running.
    func recordWork() {
        let count = made.withLock { $0 }
        madeBefore.withLock { $0 = $0 ?? count }
    }

    /// The number of workers that had been created when the first one started running.
    var madeBeforeWork: Int? { madeBefore.withLock { $0 } }
}

/// Tests that everything a node has acknowledged survives a restart of its process.
struct DurabilityTests {
    /// A node on a data directory that outlives it.
    static func serve(
        _ directory: TemporaryDirectory, _ name: String = "data",
        settings: [String: String] = [:], configure: (inout Configuration) -> Void = { _ in },
        change: (inout NodeOptions) -> Void = { _ in }
    ) throws -> ServingNode {
        try ServingNode(settings) { options in
            change(&options)
            var configuration = Configuration()
            configuration.dataDirectory = directory.path + "/" + name
            configure(&configuration)
            options.cluster = NodeOptions.links(configuration, keyring: nil)
            options.gossip = try NodeOptions.gossip(configuration, keyring: nil)
            try options.openStore(configuration, process: getpid()) {
                var now = timespec()
                clock_gettime(CLOCK_BOOTTIME, &now)
                return Instant(
                    nanoseconds: UInt64(now.tv_sec) * 1_000_000_000 + UInt64(now.tv_nsec))
            }
        }
    }

    static func resume(
        _ node: ServingNode, _ clientID: String, expirySeconds: UInt32 = 3600
    ) -> (client: WireClient, hasSession: Bool) {
        let client = WireClient(port: node.port)
        client.send(
            ClientPackets.connect(.v5, clientID) {
                $0.cleanStart = false
                $0.properties.sessionExpiryInterval = expirySeconds
            })
        let connack = client.next() ?? []
        #expect(connack.first == 0x20 && connack[3] == 0, "\(clientID): \(connack)")
        return (client, connack.count > 2 && connack[2] == 1)
    }

    /// Runs a node on the directory for the duration of `body`, then stops its loops without
    /// draining.
    static func serving(
        _ directory: TemporaryDirectory, _ settings: [String: String] = [:],
        _ body: (ServingNode) throws -> Void
    ) throws {
        let node = try serve(directory, settings: settings)
        try body(node)
        node.stop()
    }

    @Test("log entries kept for lagging followers may use an eighth of the memory")
    func logMemory() throws {
        let directory = try TemporaryDirectory()
        var configuration = Configuration()
        configuration.dataDirectory = directory.file("data")
        var options = NodeOptions()
        try options.openStore(configuration, process: getpid()) { .zero }
        #expect(options.consensus.logMemoryMax >= (ProcessMemory.available ?? 0) / 8)
        options.store?.stop()
    }

    @Test("a persistent session's queue and a retained message survive a restart")
    func restart() throws {
        let directory = try TemporaryDirectory("restart")
        try Self.serving(directory) { node in
            let (subscriber, isOld) = Self.resume(node, "subscriber")
            #expect(!isOld)
            subscriber.send(ClientPackets.subscribe("news/#", qos: .atLeastOnce))
            #expect(subscriber.next()?.first == 0x90)
            subscriber.close()
            let publisher = node.open(.v5, "publisher").client
            for number in UInt8(1)...5 {
                publisher.send(
                    ClientPackets.publish(
                        "news/\(number)", [number], qos: .atLeastOnce, retain: number == 5,
                        packetID: UInt16(number)))
                #expect(publisher.next()?.first == 0x40)
            }
        }
        for round in 1...2 {
            try Self.serving(directory) { node in
                let (again, isPresent) = Self.resume(node, "subscriber")
                #expect(isPresent, "round \(round)")
                for number in UInt8(1)...5 {
                    let packet = again.next()
                    #expect(packet?.last == number, "round \(round): \(packet ?? [])")
                }
                let late = node.open(.v5, "late-\(round)").client
                late.send(ClientPackets.subscribe("news/+", qos: .atMostOnce))
                #expect(late.next()?.first == 0x90)
                #expect(late.next()?.last == 5, "the retained message, round \(round)")
            }
        }
    }

    @Test("a message for thousands of persistent sessions is acknowledged once all of them have it")
    func manySessions() throws {
        let directory = try TemporaryDirectory("many")
        let count = 2_000
        try Self.serving(directory) { node in
            for number in 0..<count {
                let subscriber = Self.resume(node, "subscriber-\(number)").client
                subscriber.send(ClientPackets.subscribe("news", qos: .atLeastOnce))
                #expect(subscriber.next()?.first == 0x90)
                subscriber.close()
            }
            let publisher = node.open(.v5, "publisher").client
            for number in UInt8(1)...3 {
                publisher.send(
                    ClientPackets.publish(
                        "news", [number], qos: .atLeastOnce, packetID: UInt16(number)))
                #expect(publisher.next()?.first == 0x40)
            }
        }
        try Self.serving(directory) { node in
            for number in 0..<count {
                let subscriber = Self.resume(node, "subscriber-\(number)").client
                let packets = (1...3).map { _ in subscriber.next()?.last }
                #expect(packets == [1, 2, 3], "subscriber \(number)")
                subscriber.close()
            }
        }
    }

    @Test("no worker starts running before all workers have loaded their ranges")
    func beginTogether() throws {
        let start = SlowStart()
        let node = try ServingNode { options in
            options.loops.workers = 4
            options.sinks = [start]
            // The first worker measures memory as soon as it starts running.
            options.measureMemory = {
                start.recordWork()
                return nil
            }
        }
        node.turn()
        #expect(start.madeBeforeWork == 4)
    }

    @Test("a packet ID is free after PUBCOMP, even if the process stops right afterwards")
    func releasedPacketID() throws {
        let directory = try TemporaryDirectory("released")
        try Self.serving(directory) { node in
            let subscriber = Self.resume(node, "subscriber").client
            subscriber.send(ClientPackets.subscribe("news", qos: .atLeastOnce))
            #expect(subscriber.next()?.first == 0x90)
        }
        for number in UInt8(1)...4 {
            try Self.serving(directory) { node in
                let publisher = Self.resume(node, "publisher").client
                publisher.send(
                    ClientPackets.publish("news", [number], qos: .exactlyOnce, packetID: 1))
                #expect(publisher.next()?.first == 0x50)
                publisher.send([0x62, 2, 0, 1])
                #expect(publisher.next()?.first == 0x70)
            }
        }
        try Self.serving(directory) { node in
            let subscriber = Self.resume(node, "subscriber").client
            for number in UInt8(1)...4 { #expect(subscriber.next()?.last == number) }
        }
    }
}
