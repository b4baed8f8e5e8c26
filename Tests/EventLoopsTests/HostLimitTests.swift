import Base
import EventLoops
import Foundation
import TestKit
import Testing

@Suite("Host limits and files")
struct HostLimitTests {
    @Test("the CPU quota of a systemd unit is found under cgroup version 1")
    func unitQuota() {
        let unit = "/sys/fs/cgroup/cpu/system.slice/apus.service/"
        let files = [
            "/proc/self/cgroup": "4:cpu,cpuacct:/system.slice/apus.service\n0::/\n",
            "/sys/fs/cgroup/cpu/cpu.cfs_quota_us": "-1\n",
            "/sys/fs/cgroup/cpu/cpu.cfs_period_us": "100000\n",
            unit + "cpu.cfs_quota_us": "300000\n", unit + "cpu.cfs_period_us": "100000\n",
        ]
        #expect(ProcessorQuota.groupQuota { files[$0] } == 3)
    }

    @Test(
        """
        memory.high counts as a limit, and socket buffers are read from the cgroup that has the \
        limit
        """)
    func groupMemory() {
        var files = [
            "/proc/self/cgroup": "0::/pod/apus\n", "/sys/fs/cgroup/pod/apus/memory.max": "max\n",
            "/sys/fs/cgroup/pod/apus/memory.stat": "anon 1\nsock 2\n",
            "/sys/fs/cgroup/pod/memory.stat": "anon 10\nsock 20\nshmem 30\n",
        ]
        #expect(ProcessMemory.socketBuffers { files[$0] } == 0)
        files["/sys/fs/cgroup/pod/memory.max"] = "2000\n"
        files["/sys/fs/cgroup/pod/memory.high"] = "1000\n"
        #expect(ProcessMemory.groupLimit { files[$0] } == 1_000)
        #expect(ProcessMemory.socketBuffers { files[$0] } == 20)
    }

    @Test("a Unix listener leaves a regular file at its path alone")
    func regularFile() throws {
        let directory = try TemporaryDirectory("unix")
        let path = try directory.write("data", to: "file")
        #expect(
            throws: LoopError.cannotListen(on: path, reason: "the path exists and is not a socket")
        ) {
            try BoundListener(ListenerOptions(address: .unix(path: path)), copies: 1)
        }
        #expect(try String(contentsOfFile: path, encoding: .utf8) == "data")
    }

    @Test("if rings cannot be opened, the io_uring poller fails and auto falls back to epoll")
    func ringsRefused() throws {
        var options = LoopOptions(poller: .uring, workers: 2)
        options.pinsThreads = false
        // This exceeds the kernel's limit. The small ring that probes for io_uring still opens.
        options.uringEntries = 1 << 20
        #expect(throws: LoopError.self) {
            try LoopGroup(options: options, listeners: []) { _ in ScriptedHandler() }
        }
        options.poller = .automatic
        let used = Guarded<[PollerKind]>([])
        let group = try LoopGroup(options: options, listeners: []) { loop in
            let kind = loop.pollerKind
            used.withLock { $0.append(kind) }
            return ScriptedHandler()
        }
        group.stop()
        group.join()
        #expect(group.pollerKind == .epoll && group.pollerReason != nil)
        #expect(used.withLock { $0 } == [.epoll, .epoll])
    }

    @Test("listeners without a limit of handshakes divide an eighth of the memory")
    func handshakesFromMemory() {
        var limits = TLSLimits()
        limits.limitHandshakes(listeners: [0, 7, 0], memory: 4 << 30, loops: 2)
        #expect(limits.listenerHandshakesMax == 2_048 && limits.handshakesMax == 4_103)
        limits.limitHandshakes(listeners: [0], memory: 0, loops: 2)
        #expect(limits.handshakesMax == 256)
    }

    @Test("each TLS listener has its own limit of handshakes")
    func handshakesPerListener() throws {
        let authority = try TLSAuthority()
        var options = TLSServerOptions(certificates: [try authority.issue("localhost")])
        options.handshakesMax = 1
        let contexts = try (0..<2).map { _ in
            try TLSContext.server(options, ticketKeys: TLSTicketKeys())
        }
        let client = try TLSContext.client(TLSClientOptions(authorities: authority.certificate))
        let engine = TLSEngine(TLSLimits())
        func begin(_ listener: Int) throws -> TLSPair {
            let pair = try TLSPair(contexts[listener], client, engine: engine)
            pair.client.connect()
            pair.server.receive(pair.client.takeOutgoing())
            return pair
        }
        let first = try begin(0)
        #expect(try begin(0).server.events == [.failed("too many TLS handshakes at once")])
        #expect(try begin(1).server.events.isEmpty)
        first.exchange()
        #expect(try begin(0).server.events.isEmpty)
    }
}
