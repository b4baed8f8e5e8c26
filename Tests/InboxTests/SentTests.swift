import Base
import Inbox
import KV
import Testing

@Suite("What a connection without a detach may have been sent")
struct SentTests {
    private let host = InboxHarness()
    private var anna = TestClient("anna")
    private let limits = QueueLimits(messagesMax: 100, bytesMax: 0, policy: .dropNewest)

    init() throws {
        anna.address = WorkerAddress(node: NodeID(2), worker: WorkerIndex(0))
        try anna.connect(host, sendWindow: 2)
    }

    private func insert(_ levels: [UInt8], expiry: UInt32? = nil) {
        for qos in levels { host.insert("m", to: [anna.receiver(qos: qos)], expiry: expiry) }
    }

    private func setWindow(_ window: UInt16) {
        var command = LimitsCommand(session: anna.session, ownerEpoch: anna.epoch, limits: limits)
        command.sendWindow = window
        host.apply(.limits(command))
    }

    private func loseNode(_ host: InboxHarness) {
        host.machine.fence(
            anna.address.node, through: LivenessEpoch(1), at: host.position, output: host.output)
        host.settle()
    }

    /// What the next connection is told after the node has died.
    private func sentAfterFence(_ host: InboxHarness) throws -> UInt64 {
        loseNode(host)
        var next = anna
        next.token += 1
        try next.connect(host)
        return next.attached.sentThrough
    }

    @Test(
        "a fence counts one window of QoS 2 messages, and the QoS 1 messages among them",
        arguments: [([2, 2, 2, 2], 2), ([1, 1, 1, 2, 1, 2, 1, 2, 1], 7), ([1, 1, 1, 2], 4)]
            as [([UInt8], UInt64)])
    func fence(levels: [UInt8], sent: UInt64) throws {
        insert(levels)
        let rebuilt = host.rebuilt()
        rebuilt.lead()
        #expect(try sentAfterFence(host) == sent)
        #expect(try sentAfterFence(rebuilt) == sent)
    }

    @Test("the leader pushes nothing beyond the window, whatever the credit", arguments: [0, 1])
    func pushes(order: Int) throws {
        if order == 0 { anna.credit(host) }
        insert([2, 1, 2, 2, 1, 2])
        if order == 1 { anna.credit(host) }
        #expect(host.takePushes().map(\.sequence) == [1, 2, 3])
        anna.acknowledge(host, [1], .pubrecReceived)
        #expect(host.takePushes().map(\.sequence) == [4, 5])
        #expect(try sentAfterFence(host) == 5)
    }

    @Test("a changed window can only widen the bound")
    func changedWindow() throws {
        anna.credit(host)
        insert([2, 2, 2, 2, 2, 2])
        setWindow(4)
        setWindow(1)
        #expect(host.takePushes().map(\.sequence) == [1, 2, 3, 4])
        #expect(try sentAfterFence(host) == 4)
    }

    @Test("a connection's first window bounds only the messages that follow it")
    mutating func lateWindow() throws {
        anna.disconnect(host)
        try anna.connect(host)
        insert([2, 2, 2])
        setWindow(1)
        insert([2, 2, 2])
        #expect(try sentAfterFence(host) == 3)
    }

    @Test("a narrower connection keeps what an earlier one was sent")
    mutating func neverLower() throws {
        insert([2, 2, 2, 2])
        anna.disconnect(host, sentThrough: 2)
        try anna.connect(host, sendWindow: 1)
        #expect(try sentAfterFence(host) == 2)
    }

    @Test("the QoS 2 messages beyond the window still expire after a fence")
    func expiry() {
        insert([2, 2, 2, 2, 2], expiry: 5)
        loseNode(host)
        host.pass(seconds: 6)
        #expect(host.show(anna)?.queuedMessages == 2)
    }

    @Test("cluster version 9 refuses a window")
    func oldVersion() {
        host.version = VersionRange.supported.oldest
        var command = LimitsCommand(session: anna.session, ownerEpoch: anna.epoch, limits: limits)
        command.sendWindow = 4
        #expect(InboxResult.status(of: host.apply(.limits(command))) == .malformed)
    }
}
