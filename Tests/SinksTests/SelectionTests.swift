import Base
import Policy
import Sinks
import Testing

@Suite("A sink's backlog after a change of its definition")
struct SelectionTests {
    private static func sink(_ fields: String) throws -> SinkDefinition {
        try SinkDefinition(name: "s", json: Array("{\(fields)}".utf8))
    }

    private static func filtering(_ condition: String?) throws -> SinkDefinition {
        let field = condition.map { #", "where": "\#($0)""# } ?? ""
        return try sink(#""topics": ["a"], "custom": {"name": "c"}"# + field)
    }

    private static func bridge(_ topics: [String], _ local: String, _ remote: String) throws
        -> SinkDefinition
    {
        let prefixes = #""localPrefix": "\#(local)", "remotePrefix": "\#(remote)""#
        return try sink(#""topics": \#(topics), "mqtt": {"address": "h:1", \#(prefixes)}"#)
    }

    private func keeping(_ earlier: [SinkDefinition], in sink: SinkDefinition) -> SinkDefinition {
        var selections = EarlierSelections()
        for old in earlier { selections.append(old.json, until: []) }
        var result = sink
        result.keep(selections)
        return result
    }

    /// Nil if the message would be a dead letter.
    private func remoteTopic(_ topic: String, selection: UInt8 = 0, _ sink: SinkDefinition)
        -> String?
    {
        guard case .mqtt(let bridge) = sink.destination else { return nil }
        var message = SinkMessage(topic: Array(topic.utf8), payload: [])
        message.selection = selection
        return (try? bridge.outgoing(message)).map { String(decoding: $0.topic, as: UTF8.self) }
    }

    @Test("a condition is harmful if it is new or changed, and not if it is removed")
    func conditions() throws {
        func field(_ old: String?, _ new: String?) throws -> String? {
            try SelectionChange(from: Self.filtering(old), to: Self.filtering(new)).harmfulField
        }
        #expect(try field(nil, "qos > 0") == "where")
        #expect(try field("qos > 0", "qos >= 0") == "where")
        #expect(try field("qos > 0", "qos > 0") == nil)
        #expect(try field("qos > 0", nil) == nil)
    }

    @Test("each message meets the condition under which it was queued, unless none is left")
    func keptConditions() throws {
        let earlier = try [Self.filtering("payload == 'one'"), Self.filtering(nil)]
        let sink = keeping(earlier, in: try Self.filtering("payload == 'two'"))
        let message = SinkMessage(topic: [97], payload: Array("one".utf8))
        #expect(sink.conditions.map { $0?.matches(message) } == [false, true, nil])
        #expect(keeping(earlier, in: try Self.filtering(nil)).conditions.isEmpty)
    }

    @Test("a bridge's backlog keeps its remote topics, also what an old filter queues late")
    func keptPrefixes() throws {
        let (old, new) = try (Self.bridge(["a/#"], "a/", "x/"), Self.bridge(["b/#"], "b/", "y/"))
        #expect(SelectionChange(from: old, to: new).harmfulField == "mqtt")
        let sink = keeping([old], in: new)
        #expect(remoteTopic("a/1", selection: 1, sink) == "x/1")
        #expect(remoteTopic("a/1", sink) == "x/1")
        #expect(remoteTopic("b/1", sink) == "y/1")
        #expect(remoteTopic("a/1", new) == nil)
    }

    @Test("a shorter local prefix applies only to later messages of the same filter")
    func shorterPrefix() throws {
        let sink = try keeping(
            [Self.bridge(["a/b/#"], "a/b/", "x/")], in: Self.bridge(["a/b/#"], "a/", "x/"))
        #expect(remoteTopic("a/b/1", selection: 1, sink) == "x/1")
        #expect(remoteTopic("a/b/1", sink) == "x/b/1")
    }

    @Test("a new remote prefix repairs the backlog, also beside a further filter")
    func remotePrefix() throws {
        let old = try Self.bridge(["a/1/#"], "a/", "typo/")
        let new = try Self.bridge(["a/2/#", "a/1/#"], "a/", "x/")
        #expect(!SelectionChange(from: old, to: new).needsEntry)
        #expect(remoteTopic("a/1/t", selection: 1, keeping([old], in: new)) == "x/1/t")
    }

    @Test("the messages of a removed filter do not fall to a still earlier mapping")
    func removedFilter() throws {
        let first = try Self.bridge(["a/#"], "a/", "old/")
        let second = try Self.bridge(["a/1/#", "a/2/#"], "a/", "x/")
        let third = try Self.bridge(["a/1/#"], "a/", "x/")
        let change = SelectionChange(from: second, to: third)
        #expect(change.needsEntry && change.harmfulField == nil)
        #expect(remoteTopic("a/2/t", keeping([first, second], in: third)) == "x/2/t")
    }

    @Test("the record stores the newest selections, which apply only to the same queue")
    func record() {
        var record = StoredConnector(
            .sink, name: "s", tenant: .standard, number: 1, partitions: 1, definition: [9])
        let plain = record.value
        record.earlier.append([7], until: [.init(incarnation: 2, sequence: 3)])
        let zeros = [UInt8](repeating: 0, count: 7)
        let entry: [[UInt8]] = [[1, 1], zeros, [2], zeros, [3], [0, 0, 0, 1, 7], [9]]
        #expect(record.value[9] == 64)
        #expect(Array(record.value.dropFirst(plain.count - 1)) == Array(entry.joined()))
        for sequence in UInt64(4)...11 {
            record.earlier.append([7], until: [.init(incarnation: 2, sequence: sequence)])
        }
        #expect(StoredConnector(key: record.key, value: record.value) == record)
        #expect(record.earlier.lastSequences(partition: 0, incarnation: 2) == Array(4...11))
        #expect(record.earlier.lastSequences(partition: 0, incarnation: 5).allSatisfy { $0 == 0 })
    }
}
