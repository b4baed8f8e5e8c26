import Base
import Dist
import MQTT
import Testing

@Suite("Receivers that subscribe in every tenant")
struct CommonReceiverTests {
    private let bench = LocalRouteBench(seed: 1)

    private func set(_ receivers: KeyValuePairs<String, [String]>) {
        bench.cache.setCommonReceivers(
            receivers.map { name, filters in
                CommonReceiver(
                    clientID: Array(name.utf8), filters: filters.map { Array($0.utf8) },
                    maximumQoS: .atLeastOnce)
            })
    }

    private func receivers(_ tenant: String, _ topic: String) throws -> [String] {
        let plan = try #require(bench.plan(Array(tenant.utf8), Array(topic.utf8))).plan
        defer { plan.release() }
        return plan.stored.map { String(decoding: plan.string($0.clientID), as: UTF8.self) }
    }

    @Test("topics with the same routes get only the receivers that they match, once each")
    func matching() throws {
        set(["one": ["a/#", "a/+"], "two": ["+/b"]])
        for tenant in ["t1", "t2"] {
            #expect(try receivers(tenant, "a/b") == ["one", "two"])
            #expect(try receivers(tenant, "a/c") == ["one"])
            #expect(try receivers(tenant, "c/b") == ["two"])
            #expect(try receivers(tenant, "$SYS/b") == [])
        }
    }

    @Test("a change replaces cached and shared plans")
    func change() throws {
        for _ in 0..<3 { #expect(try receivers("t1", "a") == []) }
        set(["one": ["a"]])
        for _ in 0..<3 { #expect(try receivers("t1", "a") == ["one"]) }
        set(["two": ["a"]])
        #expect(try receivers("t1", "a") == ["two"])
        set([:])
        #expect(try receivers("t1", "a") == [])
    }
}
