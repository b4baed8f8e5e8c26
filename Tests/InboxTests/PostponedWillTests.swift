import Base
import Inbox
import KV
import Testing

@Suite("Wills postponed at a shutdown")
struct PostponedWillTests {
    private let host = InboxHarness()

    /// Connects a client with a will, then detaches it as a stopping node does, with 10 s to
    /// reconnect.
    private func shutDown(expiry: UInt32) throws {
        var client = TestClient("plug")
        let will = StoredWill(delaySeconds: 0, record: Array("offline".utf8))
        try client.connect(host, expiry: expiry, will: will)
        var command = DetachCommand(
            session: client.session, ownerEpoch: client.epoch, reason: .connectionLost)
        command.postponeWillSeconds = 10
        host.apply(.detach(command))
        client.release(host)
    }

    private func expectWill(after seconds: UInt64, _ host: InboxHarness) {
        host.pass(seconds: seconds - 1)
        #expect(host.takeOutbox().isEmpty)
        host.pass(seconds: 1)
        #expect(host.takeOutbox().map(\.record) == [Array("offline".utf8)])
    }

    @Test(
        "the will is published after its delay, however short the session expiry is",
        arguments: [0, 3, 600])
    func published(expiry: UInt32) throws {
        try shutDown(expiry: expiry)
        expectWill(after: 10, host)
    }

    @Test("a client that reconnects cancels its will", arguments: [0, 600], [true, false])
    func cancelled(expiry: UInt32, cleanStart: Bool) throws {
        try shutDown(expiry: expiry)
        var again = TestClient("plug", token: 2)
        try again.connect(host, cleanStart: cleanStart, expiry: expiry)
        host.pass(seconds: 10)
        host.pass(seconds: 100)
        host.pass(seconds: 100)
        #expect(host.takeOutbox().isEmpty)
    }

    @Test("the delay starts again after a restart", arguments: [8, 3_600])
    func restarted(downSeconds: UInt64) throws {
        try shutDown(expiry: 0)
        let restarted = host.rebuilt()
        restarted.lead()
        restarted.pass(seconds: downSeconds)
        restarted.index += 1
        restarted.machine.fence(
            InboxHarness.home.node, through: LivenessEpoch(1), at: restarted.position,
            output: restarted.output)
        restarted.settle()
        expectWill(after: 10, restarted)
    }
}
