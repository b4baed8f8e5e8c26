import Base
import CLinux
import EventLoops
import TestKit
import Testing

@Suite("Connection admission")
struct AdmissionTests {
    @Test(
        "a rejected connection is closed, and the handler gets no callback to release it",
        arguments: PollerKind.backends
    )
    func refused(poller: PollerKind) throws {
        let rig = try LoopRig(poller)
        rig.handler.onArrived = { [unowned rig] _ in rig.handler.arrivals.count != 2 }
        let first = rig.connect()
        let second = LoopbackClient(port: rig.port)
        rig.run {
            second.read()
            return second.isEnded || second.failure != nil
        }
        #expect(rig.handler.open == [first.id])
        #expect(rig.handler.left == [])
        #expect(rig.loop.counters.refused == 1)
        let third = rig.connect()
        #expect(rig.handler.open == [first.id, third.id])
        rig.loop.close(first.id, afterFlush: false)
        rig.run { rig.handler.left == [first.id] }
        rig.shutDown()
        #expect(Set(rig.handler.left) == [first.id, third.id])
    }

    @Test(
        "connections that arrive while a listener is paused are accepted when it resumes",
        arguments: PollerKind.backends)
    func paused(poller: PollerKind) throws {
        let rig = try LoopRig(poller)
        rig.handler.onArrived = { [unowned rig] _ in
            rig.loop.pauseAccepting(0, for: .milliseconds(5))
            return true
        }
        let clients = (0..<20).map { _ in LoopbackClient(port: rig.port) }
        #expect(rig.run { rig.handler.open.count == clients.count })
        #expect(rig.handler.pauses.count >= clients.count - 1)
        #expect(rig.handler.pauses.allSatisfy { $0 == .asked })
        #expect(rig.run { rig.handler.resumes == rig.handler.pauses.count })
        let late = rig.connect()
        #expect(rig.handler.open.contains(late.id))
    }

    @Test("registering a listener with the poller is retried after a failure")
    func unwatched() throws {
        let rig = try LoopRig(.epoll, listeners: []) { $0.acceptPause = .milliseconds(1) }
        var listener = try BoundListener(.loopback, copies: 1)
        try listener.open()
        // epoll cannot watch a regular file, so temporarily replace the socket with one.
        let descriptor = listener.descriptors[0]
        let socket = apus_duplicate(descriptor)
        let file = apus_file_open("/proc/self/exe", O_RDONLY, 0)
        #expect(dup2(file, descriptor) == descriptor)
        _ = rig.loop.open(listener)
        #expect(rig.run { rig.handler.pauses.count > 2 })
        #expect(rig.handler.pauses.allSatisfy { $0 == .exhausted(errno: EPERM) })
        #expect(dup2(socket, descriptor) == descriptor)
        let client = LoopbackClient(port: listener.port)
        #expect(rig.run { rig.handler.open.count == 1 })
        for copy in [socket, file] { apus_close(copy) }
        client.close()
    }
}
