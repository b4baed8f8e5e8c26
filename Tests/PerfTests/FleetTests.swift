import Base
import PerfLoad
import Testing

@Suite("A fleet in several processes")
struct FleetTests {
    @Test("the plan leaves room for the clients of the killed node, or is refused")
    func descriptors() throws {
        var plan = FleetPlan()
        plan.connections = 200_000
        try plan.fit(descriptorLimit: 20_000)
        #expect([plan.frontNodes, plan.generators] == [12, 11])
        plan.frontNodes = 11
        #expect(throws: ScenarioError.self) { try plan.fit(descriptorLimit: 20_000) }
    }

    @Test(
        "an acknowledged message is owed until it arrives or its clean session ends",
        arguments: [true, false])
    func debts(isPersistent: Bool) {
        var ledger = FleetLedger()
        let debt: FleetCounts.Counter = isPersistent ? .owedToPersistent : .owedToClean
        for _ in 1...5 {
            _ = ledger.publish(from: 1, to: 2, isPersistent: isPersistent, now: .zero)
        }
        ledger.receive(1, by: 2, now: .zero)
        for id in UInt16(1)...4 { ledger.acknowledge(id, of: 1, isAccepted: id < 4) }
        ledger.receive(2, by: 2, now: .zero)
        ledger.receive(2, by: 2, now: .zero)
        ledger.disconnect(1, isPersistent: false)
        #expect([debt, .duplicates, .unconfirmed].map { ledger.counts[$0] } == [1, 1, 2])
        ledger.disconnect(2, isPersistent: isPersistent)
        #expect(ledger.counts[debt] == (isPersistent ? 1 : 0))
    }
}
