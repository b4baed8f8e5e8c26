import Base
import Policy
import SinkRuntime
import Sinks
import Testing

@Suite("The messages of several tenants in one partition")
struct TenantComparisonTests {
    /// Each tenant has one message, with the same topic and publisher.
    private func machine(tenants: [String]) throws -> SinkMachine {
        let json = """
            {"tenant": "*", "topics": ["a"], "custom": {"name": "c"},
             "batch": {"messages": 1}, "deadLetters": {"blockAfter": 1}}
            """
        var machine = SinkMachine(try SinkDefinition(name: "s", json: Array(json.utf8)), seed: 1)
        for (index, tenant) in tenants.enumerated() {
            var message = SinkMessage(topic: [97], payload: [])
            message.id.tenant = TenantName(tenant)
            message.id.sequence = UInt64(index + 1)
            message.expiry = 60
            let receipt = QueueReceipt(sequence: message.id.sequence, byteCount: 1)
            machine.add(message, receipt, now: .zero)
        }
        return machine
    }

    /// The destination refuses its first `refusals` requests. Returns the accepted messages.
    private func run(_ machine: inout SinkMachine, refusals: Int) -> [UInt64] {
        var now = Instant.zero
        var requests = 0
        var accepted: [UInt64] = []
        for _ in 0..<100 where !machine.isEmpty {
            switch machine.next(now: now, wallTime: .zero) {
            case .wait(let until): now = until
            case .send(let batch):
                requests += 1
                let failure = requests > refusals ? nil : ConnectorFailure(.message, "bad")
                if failure == nil { accepted += batch.map(\.id.sequence) }
                let result = SendResult(handled: failure == nil ? batch.count : 0, failure: failure)
                machine.sent(batch.count, result, now: now)
            case .deadLetter(let letters):
                machine.stored(letters.map { _ in true }, failure: nil, now: now)
            case .dryRun, .storeDrops: Issue.record("the definition has no such feature")
            }
        }
        return accepted
    }

    @Test("only a message of its own tenant overtakes a refused one")
    func overtaking() throws {
        // The first refusal makes a dead letter, and the second message is held.
        var same = try machine(tenants: ["a", "a", "a"])
        let ofOne = run(&same, refusals: 2)
        #expect(ofOne == [3])
        var different = try machine(tenants: ["a", "a", "b"])
        let ofTwo = run(&different, refusals: 2)
        #expect(ofTwo == [3, 2])
    }

    @Test("a tenant with many refused devices does not hide another from the search")
    func search() throws {
        var machine = try machine(tenants: [])
        for number in UInt64(1)...400 {
            var message = SinkMessage(topic: Array("\(number)".utf8), payload: [])
            message.clientID = message.topic
            message.id.tenant = TenantName(number < 400 ? "bad" : "good")
            machine.add(message, QueueReceipt(sequence: number, byteCount: 1), now: .zero)
        }
        var isFound = false
        for _ in 0..<40 where !isFound {
            switch machine.next(now: .zero, wallTime: .zero) {
            case .send(let batch):
                isFound = batch.first?.id.tenant?.text == "good"
                let refusal = SendResult(handled: 0, failure: ConnectorFailure(.message, "bad"))
                machine.sent(batch.count, refusal, now: .zero)
            case .deadLetter(let letters):
                machine.stored(letters.map { _ in true }, failure: nil, now: .zero)
            case .wait, .dryRun, .storeDrops: break
            }
        }
        #expect(isFound)
    }

    @Test("a withdrawn message is neither sent nor finished")
    func withdrawal() throws {
        var machine = try machine(tenants: ["a", "b", "a"])
        machine.withdraw([1, 3])
        let accepted = run(&machine, refusals: 0)
        let finished = machine.takeFinished()
        #expect(accepted == [2])
        #expect(finished.map(\.sequence) == [2])
    }

    @Test("an expired message counts for its tenant")
    func expiry() throws {
        var machine = try machine(tenants: ["a", "b", "a"])
        _ = machine.next(now: .zero, wallTime: WallTime.zero.advanced(bySeconds: 61))
        let counts = machine.takeCounts().expiredByTenant
        #expect(counts.map { "\($0.key) \($0.value)" }.sorted() == ["a 2", "b 1"])
    }
}
