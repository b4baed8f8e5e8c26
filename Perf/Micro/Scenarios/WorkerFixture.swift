import Base
import Broker
import EventLoops
import Glibc
import MQTT
import NodeRuntime
import NodeSetup
import Policy

/// A node whose loops are driven manually on one thread, with clients on real sockets. It covers
/// the whole path of a packet without threads or waiting, so every run does the same work.
///
/// Each step sends, runs one turn of every loop, and reads. The clients cost one system call in
/// each direction per batch, and nothing per message.
final class WorkerFixture {
    private let loops: [EventLoop]
    private let fabric: MailFabric
    private let path: String
    private var clientCount = 0

    /// Unless `isDirect`, no queue counts as busy, so every message for one is stored.
    init(workers: Int, settings: [String: String] = [:], isDirect: Bool = false) {
        // The offset gives the path the same length in every process, because clients copy it.
        path = "/tmp/apus-bench-\(10_000_000 + getpid())-\(Self.stageCount)"
        Self.stageCount += 1
        do {
            var node = NodeOptions()
            node.loops = LoopOptions(poller: .epoll, workers: workers)
            node.authenticator = AnonymousAuthenticator(allowsRemote: true, rule: TenantRule())
            node.measureMemory = { nil }
            node.direct = isDirect ? .untimed : .neverBusy
            node.routePatches = BroadcastLog(members: workers)
            let socket = ListenerOptions(address: .unix(path: path))
            node.listeners = [NodeOptions.Listener(name: "bench", socket: socket)]
            var overrides = TenantOverrides()
            for (name, value) in settings { try overrides.set(name, to: value) }
            let wanted = overrides
            try node.tenants.update { table throws(SettingError) in
                try table.store(wanted, for: .standard)
            }
            var bound = try BoundListener(socket, copies: workers)
            try bound.open()
            let fabric = try MailFabric(workers: workers, ringCapacity: 64)
            self.fabric = fabric
            let listeners = [bound]
            loops = try (0..<workers).map {
                try EventLoop(
                    worker: WorkerIndex(UInt16($0)), fabric: fabric, options: node.loops,
                    poller: .epoll, listeners: listeners)
            }
            for loop in loops { node.attachWorker(to: loop) }
        } catch {
            Output.fail("cannot start the benchmark node: \(error)")
        }
    }

    /// Instances are created on one thread only.
    private nonisolated(unsafe) static var stageCount = 0

    deinit { unlink(path) }

    /// Runs one turn of every loop.
    func turn() { for loop in loops { loop.turn(waitingAtMost: .zero) } }

    /// Returns a client that is connected to the given worker.
    func client(
        on worker: Int = 0, _ version: ProtocolVersion = .v5, expirySeconds: UInt32 = 0
    ) -> BenchClient {
        clientCount += 1
        let client = BenchClient(self, version, path: path)
        // Run only this loop, so that it is the one that accepts the connection.
        turn(worker, untilCountIs: loops[worker].connectionCount + 1)
        var packet = ConnectPacket(
            version: version, cleanStart: true, keepAlive: 0,
            clientID: Array("client-\(clientCount)".utf8))
        packet.properties.sessionExpiryInterval = expirySeconds
        client.request({ packet.encode(into: &$0) }, response: .connack)
        return client
    }

    /// Runs the worker's loop until a client that sent DISCONNECT has been removed.
    func leave(_ worker: Int) {
        turn(worker, untilCountIs: loops[worker].connectionCount - 1)
    }

    private func turn(_ worker: Int, untilCountIs count: Int) {
        for _ in 0..<turnsMax {
            if loops[worker].connectionCount == count { return }
            loops[worker].turn(waitingAtMost: .zero)
        }
        Output.fail("timed out waiting for the connection count to reach \(count)")
    }

    /// The number of turns after which a wait fails.
    let turnsMax = 10_000
}

/// One client of a `WorkerFixture`.
final class BenchClient {
    let version: ProtocolVersion
    private unowned let stage: WorkerFixture
    private var descriptor: Int32
    private let input = UnsafeMutableRawBufferPointer.allocate(byteCount: 1 << 16, alignment: 16)
    private var packetID: UInt16 = 0

    init(_ stage: WorkerFixture, _ version: ProtocolVersion, path: String) {
        self.stage = stage
        self.version = version
        descriptor = socket(
            AF_UNIX, Int32(SOCK_STREAM.rawValue) | Int32(SOCK_NONBLOCK.rawValue), 0)
        var address = sockaddr_un()
        address.sun_family = sa_family_t(AF_UNIX)
        withUnsafeMutableBytes(of: &address.sun_path) { $0.copyBytes(from: path.utf8) }
        let result = withUnsafePointer(to: address) {
            $0.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                connect(descriptor, $0, socklen_t(MemoryLayout<sockaddr_un>.size))
            }
        }
        if result < 0 { Output.fail("connect: errno \(errno)") }
    }

    deinit {
        end()
        input.deallocate()
    }

    func end() {
        if descriptor >= 0 { close(descriptor) }
        descriptor = -1
    }

    func send(_ bytes: UnsafeRawBufferPointer) {
        let count = Glibc.send(descriptor, bytes.baseAddress, bytes.count, Int32(MSG_NOSIGNAL))
        if count != bytes.count { Output.fail("sent \(count) of \(bytes.count) bytes") }
    }

    func send(_ bytes: [UInt8]) { bytes.withUnsafeBytes { send($0) } }

    /// Runs the loops until exactly `count` bytes have arrived. The bytes are valid until the next
    /// call.
    @discardableResult
    func receive(_ count: Int) -> UnsafeRawBufferPointer {
        var filled = 0
        var turns = 0
        while true {
            let room = UnsafeMutableRawBufferPointer(rebasing: input[filled...])
            let got = recv(descriptor, room.baseAddress, room.count, 0)
            if got > 0 { filled += got }
            if filled >= count { break }
            turns += 1
            if turns > stage.turnsMax || got == 0 {
                Output.fail("received only \(filled) of \(count) bytes")
            }
            stage.turn()
        }
        if filled != count { Output.fail("received \(filled) bytes, expected \(count)") }
        return UnsafeRawBufferPointer(rebasing: input[..<filled])
    }

    /// Returns the bytes that have arrived so far. They are valid until the next call.
    func take() -> UnsafeRawBufferPointer {
        let count = max(recv(descriptor, input.baseAddress, input.count, 0), 0)
        return UnsafeRawBufferPointer(rebasing: input[..<count])
    }

    /// Sends a packet and waits for its response, which may have any size.
    func request(_ write: (inout ByteWriter) -> Void, response: PacketType) {
        var writer = ByteWriter()
        write(&writer)
        send(writer.array)
        for _ in 0..<stage.turnsMax {
            stage.turn()
            let got = recv(descriptor, input.baseAddress, input.count, 0)
            guard got > 0 else { continue }
            guard input[0] &>> 4 == response.rawValue else { break }
            return
        }
        Output.fail("did not receive the expected \(response)")
    }

    func subscribe(_ filters: [String], qos: QoS = .atMostOnce, subscriptionID: UInt32 = 0) {
        let options = SubscriptionOptions(
            maximumQoS: qos, noLocal: false, retainAsPublished: false, retainHandling: .send)
        packetID += 1
        var request = SubscribeRequest(
            packetID: packetID,
            entries: filters.map {
                SubscribeRequest.Entry(filter: Array($0.utf8), options: options)
            })
        request.subscriptionID = subscriptionID
        self.request({ request.encode(version, into: &$0) }, response: .suback)
    }
}

extension DirectLimits {
    fileprivate static var neverBusy: Self {
        var limits = Self()
        limits.busyCount = .max
        return limits
    }

    /// Every message goes directly, and no timer fires during a run.
    fileprivate static var untimed: Self {
        var limits = Self()
        limits.deadline = .seconds(600)
        limits.quickTime = .seconds(60)
        limits.pauseFactor = 0
        limits.patientPause = .seconds(600)
        limits.drainInterval = .zero
        limits.busyTime = .seconds(600)
        limits.refreshInterval = .seconds(600)
        limits.invitationTime = .seconds(600)
        return limits
    }
}
