import Base
import Inbox
import KV
import Testing

/// A leader and a follower that apply the same commands, including those that the leader issues
/// itself.
final class ReplicaPair {
    let leader: InboxHarness
    var follower = InboxHarness(leads: false)

    init(leader: InboxHarness = InboxHarness()) { self.leader = leader }

    /// Connects a client on the leader, and rebuilds the follower from the leader's rows.
    func connect(_ client: inout TestClient, limits: QueueLimits, cleanStart: Bool = false) throws {
        try client.connect(leader, cleanStart: cleanStart, limits: limits)
        follower = leader.rebuilt()
    }

    @discardableResult
    func apply(_ command: InboxCommand) -> [UInt8] {
        let result = leader.apply(command)
        #expect(follower.apply(command) == result)
        commitLeaderCommands()
        return result
    }

    func commitLeaderCommands() {
        for sent in leader.take(.inboxCommand) {
            let message = sent.body.withUnsafeBytes { LeaderCommandMessage.decode($0) }
            guard let command = message.flatMap({ InboxCommand.decode($0.command) }) else {
                Issue.record("a leader's command cannot be decoded")
                continue
            }
            apply(command)
        }
    }

    func pass(seconds: UInt64) {
        for host in [leader, follower] { host.now += seconds * 1_000 }
        while follower.machine.nextDue.milliseconds <= follower.now {
            for host in [leader, follower] {
                host.index += 1
                host.machine.applyDue(at: host.position, output: host.output)
                host.settle()
            }
            commitLeaderCommands()
        }
    }

    func insert(
        _ numbers: Range<Int>, to clients: [TestClient], limits: QueueLimits, size: Int = 0,
        expiry: UInt32? = nil
    ) {
        let messages = numbers.map {
            InsertCommand.Message(
                record: Array(("\($0)" + String(repeating: " ", count: size)).utf8),
                expirySeconds: expiry, terms: InsertTerms(limits: limits),
                receivers: clients.map { $0.receiver() })
        }
        apply(.insert(InsertCommand(tenant: InboxHarness.tenant, messages: messages)))
    }

    func disconnect(_ client: TestClient, sentThrough: UInt64 = 0) {
        apply(
            .detach(
                DetachCommand(
                    session: client.session, ownerEpoch: client.epoch, reason: .connectionLost,
                    expirySeconds: nil, sentThrough: sentThrough)))
        client.release(leader)
    }

    /// Receives and acknowledges all queued messages, 50 at a time.
    func drainEntries(_ client: TestClient, afterEach body: () -> Void = {}) -> [PushMessage.Entry]
    {
        var all: [PushMessage.Entry] = []
        while true {
            client.credit(leader, messages: UInt64(all.count + 50), restarts: all.isEmpty)
            commitLeaderCommands()
            let entries = leader.takePushes()
            if entries.isEmpty { return all }
            all += entries
            let item = AcknowledgeCommand.Item(
                clientID: client.clientID, ownerEpoch: client.epoch,
                entries: entries.map { .init(sequence: $0.sequence, kind: .acknowledged) })
            apply(.acknowledge(AcknowledgeCommand(tenant: InboxHarness.tenant, items: [item])))
            body()
        }
    }

    /// The same for the messages of `insert`, as their numbers.
    func drain(_ client: TestClient, afterEach body: () -> Void = {}) -> [Int] {
        text(drainEntries(client, afterEach: body)).compactMap { Int($0.prefix { $0 != " " }) }
    }

    /// Expects both replicas to have the same rows, and the same in-memory index as a replica
    /// loaded from those rows.
    func expectSame(_ client: TestClient, at location: SourceLocation = #_sourceLocation) {
        let expected = leader.machine.describe(client.session)
        #expect(leader.store == follower.store, sourceLocation: location)
        #expect(follower.machine.describe(client.session) == expected, sourceLocation: location)
        #expect(
            leader.rebuilt().machine.describe(client.session) == expected, sourceLocation: location)
    }
}
