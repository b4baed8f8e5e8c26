import Base
import Sinks
import Testing

@Suite struct BridgeOrderTests {
    private func accept(_ order: inout BridgeOrder, now: Instant = .zero) {
        for sequence in 0..<UInt64(2) {
            order.send(sequence, topic: 0)
            order.accept(sequence, now: now)
        }
    }

    @Test("a topic's window grows from one, and stays at one after a refusal")
    func window() {
        var order = BridgeOrder()
        order.send(1_000, topic: 1)
        #expect(!order.hasRoom(for: 1) && order.hasRoom(for: 2))
        accept(&order)
        #expect(order.hasRoom(for: 1))
        order.send(1_001, topic: 2)
        order.refuse(1_001, "full", now: .zero)
        accept(&order)
        #expect(!order.hasRoom(for: 1))
        accept(&order, now: .zero + BridgeOrder.cautionTime)
        #expect(order.hasRoom(for: 1))
    }

    @Test("a refused message is sent again unless a later one of its topic was accepted")
    func overtaking() {
        var order = BridgeOrder()
        for sequence in UInt64(1)...4 { order.send(sequence, topic: min(sequence, 2)) }
        order.refuse(1, "full", now: .zero)
        order.refuse(2, "full", now: .zero)
        order.accept(3, now: .zero)
        order.refuse(4, "full", now: .zero)
        order.beginBatch(at: 1)
        let outcomes = (UInt64(1)...4).map(order.outcome)
        #expect(outcomes == [nil, .overtaken(reason: "full"), .accepted, nil])
    }
}
