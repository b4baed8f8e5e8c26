import Base
import Inbox
import KV
import Testing

@Suite("The fence of a node with many clients")
struct LargeFenceTests {
    let host = InboxHarness()
    let dead = WorkerAddress(node: NodeID(2), worker: WorkerIndex(0))

    private func claim(_ number: Int, from address: WorkerAddress, token: UInt64) -> UInt64 {
        var client = TestClient("client-\(number)", token: token)
        client.address = address
        return host.ask(client.claim())
    }

    private func fence() {
        host.index += 1
        host.machine.fence(
            dead.node, through: LivenessEpoch(1), at: host.position, output: host.output)
        host.settle()
    }

    @Test("its client IDs are free at once, and its owners are removed in steps")
    func owners() {
        let count = InboxLimits.scannedPerApply + 10
        for number in 0..<count { _ = claim(number, from: dead, token: 1) }
        let waiting = claim(count - 1, from: InboxHarness.home, token: 2)
        #expect(host.responses[waiting] == nil)
        fence()
        #expect(host.machine.metrics.owners == 10)
        let restarted = claim(count - 2, from: dead, token: 3)
        for ticket in [waiting, restarted] {
            #expect(host.responses[ticket].flatMap { ClaimResponse.decode($0) }?.status == .ok)
        }
        host.pass(seconds: 0)
        #expect(host.machine.metrics.owners == 2)
    }

    @Test("its unfinished wills are retried in steps, each once")
    func wills() throws {
        let count = InboxLimits.retriedPerApply + 10
        for number in 0..<count {
            var client = TestClient("client-\(number)")
            client.address = dead
            try client.connect(host, expiry: 0, will: StoredWill(delaySeconds: 0, record: [1]))
        }
        fence()
        host.pass(seconds: 0)
        #expect(host.takeOutbox().count == count)
        host.now += InboxLimits.retryMilliseconds
        host.machine.applyDue(at: host.position, output: host.output)
        host.settle()
        #expect(host.takeOutbox().count == InboxLimits.retriedPerApply)
        host.pass(seconds: 0)
        #expect(host.takeOutbox().count == 10)
    }
}
