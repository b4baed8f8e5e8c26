import SinkRuntime
import Testing

@Suite("Which requests a reply answers")
struct ReplyTableTests {
    private static let (a, b) = (Array("a".utf8), Array("b".utf8))

    /// Completes the changes that are due, and returns whether each one subscribes.
    @discardableResult
    private func change(_ table: inout ReplyTable, isDone: Bool = true) -> [Bool] {
        let changes = table.takeChanges(limit: 100)
        for change in changes { table.finish(change, isDone: isDone) }
        return changes.map(\.subscribes)
    }

    private func check(_ table: inout ReplyTable, newest: UInt64? = 0) -> [UInt64] {
        table.beginCheck()
        return table.endCheck(newestSequence: newest).sorted()
    }

    @Test("requests share the wildcard, and a reply needs their topic and correlation data")
    func wildcard() {
        var table = ReplyTable(wildcard: Array("+".utf8))
        table.add(1, topic: Self.a, correlation: [1])
        table.add(2, topic: Self.b, correlation: [2])
        #expect(check(&table) == [])
        #expect(change(&table) == [true])
        #expect(check(&table) == [1, 2])
        #expect(table.takeRequests(topic: Self.a, correlation: [2], sequence: 1) == [])
        #expect(table.takeRequests(topic: Self.a, correlation: nil, sequence: 2) == [1])
        #expect(table.takeRequests(topic: Self.b, correlation: [2], sequence: 3) == [2])
        #expect(change(&table) == [])
    }

    @Test("a message that was queued before the command is no reply")
    func earlierMessage() {
        var table = ReplyTable()
        table.add(1, topic: Self.a, correlation: [1])
        change(&table)
        #expect(table.takeRequests(topic: Self.a, correlation: nil, sequence: 6) == [])
        #expect(check(&table, newest: nil) == [])
        #expect(check(&table, newest: 7) == [1])
        #expect(table.takeRequests(topic: Self.a, correlation: nil, sequence: 7) == [])
        #expect(table.takeRequests(topic: Self.a, correlation: nil, sequence: 8) == [1])
        #expect(change(&table) == [false])
        #expect(change(&table) == [])
    }

    @Test("a request that arrives during the removal of its filter waits for a new one")
    func duringRemoval() {
        var table = ReplyTable()
        table.add(1, topic: Self.a, correlation: [1])
        change(&table)
        table.remove(1)
        let removals = table.takeChanges(limit: 1)
        table.add(2, topic: Self.a, correlation: [2])
        #expect(change(&table) == [])
        table.finish(removals[0], isDone: false)
        #expect(check(&table) == [])
        #expect(change(&table, isDone: false) == [true])
        #expect(change(&table) == [true])
        #expect(check(&table) == [2])
    }

    @Test("after the loss of the queue, requests go on waiting, and none is confirmed twice")
    func restart() {
        var table = ReplyTable()
        table.add(1, topic: Self.a, correlation: [1])
        change(&table)
        #expect(check(&table, newest: 50) == [1])
        table.add(2, topic: Self.b, correlation: [2])
        table.restart()
        #expect(change(&table) == [true, true])
        #expect(check(&table) == [2])
        #expect(table.takeRequests(topic: Self.a, correlation: [1], sequence: 1) == [1])
    }
}
