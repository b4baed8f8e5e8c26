import Base
import CLinux
import EventLoops
import TestKit
import Testing

@Suite("Turns, timers, mail and groups")
struct LoopTests {
    @Test(
        "timers fire in order, not before their time, and not when cancelled",
        arguments: PollerKind.backends)
    func timers(poller: PollerKind) throws {
        let rig = try LoopRig(poller)
        let start = rig.loop.now
        var firedAt: [Instant] = []
        for token in [3, 1, 2] as [UInt64] {
            _ = rig.loop.schedule(
                at: start + .milliseconds(4 * Int64(token)), token: token)
        }
        let cancelled = rig.loop.schedule(at: start + .milliseconds(6), token: 9)
        rig.loop.cancel(cancelled)
        rig.run {
            while firedAt.count < rig.handler.firedTokens.count { firedAt.append(rig.loop.now) }
            return firedAt.count == 3
        }
        #expect(rig.handler.firedTokens == [1, 2, 3])
        for (position, instant) in firedAt.enumerated() {
            #expect(instant >= start + .milliseconds(4 * Int64(position + 1)))
        }
    }

    @Test(
        "a loop does not sleep while a turn is requested, and is idle afterwards",
        arguments: PollerKind.backends)
    func requestedTurn(poller: PollerKind) throws {
        let rig = try LoopRig(poller)
        rig.turn(3)
        #expect(rig.loop.isIdle)
        var left = 5
        rig.handler.onTurnEnding = {
            left -= 1
            if left > 0 { rig.loop.requestTurn() }
        }
        rig.loop.requestTurn()
        for _ in 0..<5 { rig.loop.turn(waitingAtMost: .seconds(3600)) }
        #expect(left == 0 && rig.loop.isIdle)
    }

    @Test("a turn accepts only a part of the listen backlog", arguments: PollerKind.backends)
    func acceptBudget(poller: PollerKind) throws {
        let rig = try LoopRig(poller) { $0.acceptsPerTurn = 2 }
        let clients = (0..<9).map { _ in LoopbackClient(port: rig.port) }
        var before = 0
        rig.run {
            #expect(rig.handler.open.count <= before + 2)
            before = rig.handler.open.count
            return before == clients.count
        }
        #expect(before == clients.count)
    }

    @Test("one turn reads far more than 20 ready connections", arguments: PollerKind.backends)
    func manyReady(poller: PollerKind) throws {
        let rig = try LoopRig(poller)
        let clients = (0..<150).map { _ in rig.connect().client }
        rig.turn(3)
        for client in clients { #expect(client.send([1]) == 1) }
        rig.turn()
        #expect(rig.loop.counters.bytesIn > 100)
        withExtendedLifetime(clients) {}
    }

    @Test("mail from a loop to itself arrives in the next turn", arguments: PollerKind.backends)
    func ownMail(poller: PollerKind) throws {
        let rig = try LoopRig(poller)
        ([1, 2, 3] as [UInt8]).withUnsafeBytes { rig.loop.appendMail($0, to: WorkerIndex(0)) }
        ([4] as [UInt8]).withUnsafeBytes { rig.loop.appendMail($0, to: WorkerIndex(0)) }
        rig.turn(2)
        #expect(rig.handler.receivedMail.map(\.bytes) == [[1, 2, 3, 4]])
        #expect(rig.loop.handle.post([9, 9]))
        rig.turn()
        #expect(rig.handler.receivedMail.last?.bytes == [9, 9])
        #expect(rig.handler.receivedMail.last?.from == .outside)
    }

    @Test(
        "when the ring is full, mail queues at the sender as a visible backlog and none is lost",
        arguments: PollerKind.backends)
    func fullRing(poller: PollerKind) throws {
        var options = LoopOptions(poller: poller, workers: 2)
        options.mailRingCapacity = 2
        let fabric = try MailFabric(workers: 2, ringCapacity: 2)
        let loops = try (0..<2).map {
            try EventLoop(
                worker: WorkerIndex(UInt16($0)), fabric: fabric, options: options,
                poller: poller, listeners: [])
        }
        let handlers = loops.map { loop in
            let handler = ScriptedHandler()
            loop.attach(handler)
            return handler
        }
        defer { for loop in loops { loop.shutDown() } }
        for number in UInt8(0)..<10 {
            [number].withUnsafeBytes { loops[0].appendMail($0, to: WorkerIndex(1)) }
            loops[0].turn(waitingAtMost: .zero)
        }
        #expect(loops[0].mailBacklog(to: WorkerIndex(1)) == 8)
        #expect(loops[0].counters.mailDeferred == 8)
        loops[1].turn(waitingAtMost: .zero)
        loops[0].turn(waitingAtMost: .zero)
        loops[1].turn(waitingAtMost: .zero)
        #expect(handlers[1].receivedMail.flatMap(\.bytes) == [UInt8](0..<10))
        #expect(loops[0].mailBacklog(to: WorkerIndex(1)) == 0)
        #expect(handlers[1].receivedMail.count == 3)
        #expect(loops.map(\.counters.poolInUse) == [0, 0], "handled mail is in use on no loop")
        // Worker 7 does not exist.
        #expect(loops[0].mailBacklog(to: WorkerIndex(7)) == 0)
    }

    @Test("a ring and each drain are bounded in bytes, and the sender sees what is in transit")
    func mailBytes() throws {
        var options = LoopOptions(poller: .epoll, workers: 2)
        options.mailRingBytes = 400
        options.mailBytesPerTurn = 200
        let fabric = try MailFabric(workers: 2, ringCapacity: options.mailRingCapacity)
        let loops = try (0..<2).map {
            try EventLoop(
                worker: WorkerIndex(UInt16($0)), fabric: fabric, options: options,
                poller: .epoll, listeners: [])
        }
        defer { for loop in loops { loop.shutDown() } }
        let receiver = ScriptedHandler()
        loops[1].attach(receiver)
        let target = WorkerIndex(1)
        for number in UInt8(0)..<5 {
            let bytes = [UInt8](repeating: number, count: 100)
            bytes.withUnsafeBytes { loops[0].appendMail($0, to: target) }
            loops[0].turn(waitingAtMost: .zero)
        }
        #expect(loops[0].mailBacklog(to: target) == 100)
        for left in [500, 300, 100] {
            #expect(loops[0].mailInTransit(to: target) == left)
            loops[1].turn(waitingAtMost: .zero)
            loops[0].turn(waitingAtMost: .zero)
        }
        #expect(loops[0].mailInTransit(to: target) == 0)
        #expect(receiver.receivedMail.map(\.bytes[0]) == [0, 1, 2, 3, 4])
    }

    /// Sends consecutive 64-bit numbers to the other loop, counts the numbers it receives, and
    /// stops when all have arrived.
    final class MailExchangeHandler: LoopHandler {
        static let total: UInt64 = 100_000
        unowned let loop: EventLoop
        let other: WorkerIndex
        let result: Tally
        var next: UInt64 = 0
        var expected: UInt64 = 0
        var random: SeededRandom

        init(_ loop: EventLoop, result: Tally) {
            self.loop = loop
            self.result = result
            other = WorkerIndex(1 - loop.worker.rawValue)
            random = SeededRandom(seed: UInt64(loop.worker.rawValue) + 1)
        }

        func started(_ loop: EventLoop) { loop.requestTurn() }
        func accepted(
            _ connection: ConnectionID, listener: Int, peer: PeerAddress, local: PeerAddress
        ) {}
        func received(
            _ connection: ConnectionID, bytes: UnsafeMutableRawBufferPointer
        ) -> Int { bytes.count }
        func closed(_ connection: ConnectionID, reason: CloseReason) {}
        func outputDrained(_ connection: ConnectionID) {}
        func fired(_ token: UInt64) { send() }
        func draining() {}

        func mail(_ bytes: UnsafeRawBufferPointer, from worker: WorkerIndex) {
            for offset in stride(from: 0, to: bytes.count, by: 8) {
                let word = bytes.loadUnaligned(fromByteOffset: offset, as: UInt64.self)
                if word != expected { loop.stop() }
                expected += 1
            }
            result.value.withLock { $0[Int(loop.worker.rawValue)] = expected }
            if expected == Self.total, next == Self.total { finish() }
        }

        /// Sends in bursts, with idle turns in between so that the loop can go to sleep.
        func turnEnding() {
            if next < Self.total, random.chance(percent: 70) {
                send()
            } else if next < Self.total {
                _ = loop.schedule(at: loop.now + .milliseconds(1), token: 0)
            } else if expected == Self.total {
                finish()
            }
        }

        func send() {
            let count = min(UInt64(random.below(400) + 1), Self.total - next)
            for _ in 0..<count {
                withUnsafeBytes(of: next) { loop.appendMail($0, to: other) }
                next += 1
            }
            loop.requestTurn()
        }

        /// The loop runs one more turn before it stops, so that the last mail is sent.
        var isFinishing = false
        func finish() {
            if isFinishing, loop.mailBacklog(to: other) == 0 { return loop.stop() }
            isFinishing = true
            loop.requestTurn()
        }
    }

    @Test(
        """
        mail between two loops under load arrives complete and in order, and wakes a sleeping loop
        """,
        arguments: PollerKind.backends)
    func mailUnderLoad(poller: PollerKind) throws {
        var options = LoopOptions(poller: poller, workers: 2)
        options.mailRingCapacity = 4
        let result = Tally()
        let group = try LoopGroup(options: options, listeners: []) {
            MailExchangeHandler($0, result: result)
        }
        group.join()
        let total = MailExchangeHandler.total
        #expect(result.value.withLock { $0 } == [0: total, 1: total])
    }

    /// On drain, sends a final byte on every connection, closes them all and stops the loop.
    final class DrainingHandler: LoopHandler {
        unowned let loop: EventLoop
        var open: Set<ConnectionID> = []
        var isDraining = false
        init(_ loop: EventLoop) { self.loop = loop }
        func started(_ loop: EventLoop) {}
        func accepted(
            _ connection: ConnectionID, listener: Int, peer: PeerAddress, local: PeerAddress
        ) {
            open.insert(connection)
            [UInt8(1)].withUnsafeBytes { loop.append(connection, $0) }
        }
        func received(
            _ connection: ConnectionID, bytes: UnsafeMutableRawBufferPointer
        ) -> Int { bytes.count }
        func closed(_ connection: ConnectionID, reason: CloseReason) { open.remove(connection) }
        func outputDrained(_ connection: ConnectionID) {}
        func fired(_ token: UInt64) {}
        func mail(_ bytes: UnsafeRawBufferPointer, from worker: WorkerIndex) {}
        func turnEnding() { if isDraining, loop.connectionCount == 0 { loop.stop() } }
        func draining() {
            isDraining = true
            for connection in open {
                [UInt8(9)].withUnsafeBytes { loop.append(connection, $0) }
                loop.close(connection, afterFlush: true)
            }
        }
    }

    @Test(
        "an always-open listener accepts connections while its loop drains",
        arguments: PollerKind.backends)
    func openToTheEnd(poller: PollerKind) throws {
        var listener = ListenerOptions.loopback
        listener.isAlwaysOpen = true
        let rig = try LoopRig(poller, listeners: [listener])
        rig.loop.handle.requestDrain()
        #expect(rig.run { rig.handler.wasAskedToDrain })
        let (client, _) = rig.connect()
        #expect(rig.handler.peers.count == 1)
        client.close()
    }

    @Test(
        "a draining group stops accepting, flushes and closes its connections, and stops",
        arguments: PollerKind.backends)
    func drain(poller: PollerKind) throws {
        let options = LoopOptions(poller: poller, workers: 2)
        let group = try LoopGroup(options: options, listeners: [.loopback]) {
            DrainingHandler($0)
        }
        guard case .ip(let address) = group.addresses[0] else {
            Issue.record("the listener has no IP address")
            return
        }
        let clients = (0..<20).map { _ in LoopbackClient(port: address.port) }
        for client in clients {
            while client.received.isEmpty, client.failure == nil { client.read() }
        }
        group.drain()
        for client in clients {
            while !client.isEnded, client.failure == nil { client.read() }
            #expect(client.received == [1, 9] && client.failure == nil)
            client.close()
        }
        group.join()
        // Another test's child process has a copy of the listener until it calls `exec`.
        let isRefused = Patience.waits {
            let late = LoopbackClient(port: address.port)
            late.read()
            return late.failure != nil
        }
        #expect(isRefused)
    }

    @Test("a stopping group removes its Unix socket file, but not that of a successor")
    func unixSocketFile() throws {
        let directory = try TemporaryDirectory("group")
        let path = directory.file("socket")
        let listener = ListenerOptions(address: .unix(path: path))
        for hasSuccessor in [false, true] {
            let group = try LoopGroup(
                options: LoopOptions(poller: .epoll, workers: 1), listeners: [listener]
            ) { DrainingHandler($0) }
            var successor: BoundListener?
            if hasSuccessor {
                unlink(path)
                successor = try BoundListener(listener, copies: 1)
            }
            group.stop()
            group.join()
            #expect((apus_file_permissions(path) >= 0) == hasSuccessor)
            successor?.close()
        }
    }

    @Test("the kernel's descriptor table is expanded before connections arrive")
    func descriptorTable() async {
        await #expect(processExitsWith: .success) {
            let limit = DescriptorLimit.raise()
            let status = try String(contentsOfFile: "/proc/self/status", encoding: .utf8)
            let line = status.split(separator: "\n").first { $0.hasPrefix("FDSize:") }
            let size = line?.split(whereSeparator: \.isWhitespace).last.flatMap { UInt64($0) }
            exitUnless(11, size ?? 0 >= min(limit, 1 << 18))
        }
    }

    @Test(
        """
        [refusal W01] running out of descriptors pauses accepting and does not affect open \
        connections
        """
    )
    func descriptorExhaustion() async {
        await #expect(processExitsWith: .success) {
            for poller in PollerKind.backends {
                let rig = try LoopRig(poller) { $0.acceptPause = .milliseconds(5) }
                rig.handler.echoBytes()
                let (first, _) = rig.connect()
                // The clients wait in the listen backlog while no descriptor is available.
                let clients = (0..<4).map { _ in LoopbackClient(port: rig.port) }
                // A full table would not stay full: other threads open and close files.
                exitUnless(11, apus_set_descriptor_limit(3) == 0)
                exitUnless(12, rig.run { rig.loop.counters.acceptPauses >= 2 })
                exitUnless(13, rig.handler.open.count == 1)
                first.send([5])
                exitUnless(14, rig.collect(first, count: 1) == [5])
                exitUnless(15, apus_set_descriptor_limit(200) == 0)
                exitUnless(16, rig.run { rig.handler.open.count == 5 })
                for client in clients {
                    client.send([6])
                    exitUnless(17, rig.collect(client, count: 1) == [6])
                }
            }
        }
    }

    @Test("the waiting thread receives signals one at a time")
    func signals() async {
        await #expect(processExitsWith: .success) {
            ProcessSignal.block()
            let sent: [(Int32, ProcessSignal)] = [
                (SIGHUP, .reload), (SIGTERM, .terminate), (SIGINT, .terminate),
            ]
            for (number, expected) in sent {
                // Signal this thread only: other threads of the test process started before the
                // signals were blocked.
                raise(number)
                exitUnless(21, ProcessSignal.next() == expected)
            }
        }
    }

    @Test(
        "a busy connection does not starve the others",
        arguments: PollerKind.backends)
    func fairness(poller: PollerKind) throws {
        let rig = try LoopRig(poller) { $0.readSize = 64 * 1024 }
        let (busy, busyID) = rig.connect()
        let (quiet, quietID) = rig.connect()
        var busyBytes = 0
        var hasHeardQuiet = false
        rig.handler.onReceived = { id, bytes in
            if id == busyID, !hasHeardQuiet { busyBytes += bytes.count }
            if id == quietID { hasHeardQuiet = true }
            return bytes.count
        }
        var sent = 0
        while case let count = busy.send([UInt8](repeating: 1, count: 100_000)), count > 0 {
            sent += count
        }
        quiet.send([2])
        #expect(rig.run { hasHeardQuiet })
        // Some of the busy connection's data may be read first, but not all of it.
        #expect(sent > 1_000_000 && busyBytes < sent / 2)
    }

    @Test("connections beyond a loop's limit are rejected", arguments: PollerKind.backends)
    func connectionLimit(poller: PollerKind) throws {
        let rig = try LoopRig(poller) { $0.connectionsMax = 2 }
        let clients = (0..<3).map { _ in LoopbackClient(port: rig.port) }
        #expect(rig.run { rig.loop.counters.refused == 1 })
        #expect(rig.handler.open.count == 2)
        for client in clients { client.close() }
    }

    @Test("binding a listener fails on an address that is in use or not local")
    func takenAddress() throws {
        var held = try BoundListener(.loopback, copies: 2)
        try held.open()
        defer { held.close() }
        for address in [IPAddress(v4: 0x7F00_0001), IPAddress(v4: 0x0808_0808)] {
            let options = ListenerOptions(
                address: .ip(PeerAddress(address, port: held.port)))
            #expect(throws: LoopError.self) { _ = try BoundListener(options, copies: 1) }
        }
    }

    @Test("a connection record stays small")
    func recordSize() {
        #expect(EventLoop.recordSize <= 96)
    }

    @Test("CPU quotas are parsed for cgroup versions 1 and 2")
    func quotas() {
        #expect(ProcessorQuota.version2("max 100000\n") == nil)
        #expect(ProcessorQuota.version2("150000 100000\n") == 2)
        #expect(ProcessorQuota.version2("50000 100000\n") == 1)
        #expect(ProcessorQuota.version1(quota: "-1\n", period: "100000\n") == nil)
        #expect(ProcessorQuota.version1(quota: "400000\n", period: "100000\n") == 4)
        #expect(
            ControlGroup.paths(to: "cpu.max", in: "1:x:/y\n0::/a/b\n") == [
                "/sys/fs/cgroup/a/b/cpu.max", "/sys/fs/cgroup/a/cpu.max",
                "/sys/fs/cgroup/cpu.max",
            ])
        #expect(LoopGroup.defaultWorkerCount >= 1)
    }

    @Test("the smallest memory limit between the process's cgroup and the root applies")
    func memoryLimits() {
        func limit(_ files: [String: String]) -> Int? {
            ProcessMemory.groupLimit { files[$0] }
        }
        let unit = "/sys/fs/cgroup/system.slice"
        #expect(
            limit([
                "/proc/self/cgroup": "0::/system.slice/apus.service\n",
                unit + "/apus.service/memory.max": "2000\n", unit + "/memory.max": "max\n",
                "/sys/fs/cgroup/memory.max": "3000\n",
            ]) == 2_000)
        // A container that sees the host's cgroup paths, under cgroup version 1.
        #expect(
            limit([
                "/proc/self/cgroup": "9:cpu,memory:/docker/a\n1:name=systemd:/docker/a\n0::/\n",
                "/sys/fs/cgroup/memory/memory.limit_in_bytes": "1000\n",
            ]) == 1_000)
        #expect(limit(["/proc/self/cgroup": "0::/\n"]) == nil)
        #expect(limit([:]) == nil)
    }

    @Test("addresses are formatted in standard notation")
    func addressText() {
        let six = PeerAddress(.v6Loopback, port: 1883)
        #expect(six.description == "[::1]:1883" && six.isLoopback)
        #expect(PeerAddress(.v4Loopback, port: 1).description == "127.0.0.1:1")
        #expect(PeerAddress.unix.ip == nil && PeerAddress.unix.isLoopback)
    }
}

/// One counter per loop, shared between threads.
final class Tally: Sendable {
    let value = Guarded<[Int: UInt64]>([:])
}

/// For tests that run in a child process: exits with `code` unless the condition holds.
private func exitUnless(_ code: Int32, _ holds: Bool) {
    if !holds { exit(code) }
}
