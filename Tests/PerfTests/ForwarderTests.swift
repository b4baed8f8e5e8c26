import Base
import MQTT
import PerfLoad
import PerfReport
import Testing

@Suite("The forwarder")
struct ForwarderTests {
    @Test(
        "every message reaches exactly its subscribers",
        arguments: [TrafficShape.pair, .fanIn, .fanOut], [QoS.atMostOnce, .atLeastOnce])
    func forwards(shape: TrafficShape, qos: QoS) throws {
        let forwarder = try Forwarder(port: 0)
        var options = LoadOptions.brief(forwarder.address)
        (options.publishers, options.subscribers) = (12, 3)
        options.topics = shape == .fanIn ? 600 : nil
        options.qos = qos
        options.perSecond = 0
        options.limit = 2_400
        options.duration = options.drain
        let memory = RunMemory()
        let end = try withExtendedLifetime(forwarder) { try Throughput(shape, options).run(memory) }
        #expect(end.received == (shape == .fanOut ? 7_200 : 2_400))
        #expect(memory.outcome?.isFaulty(end) == false)
    }

    @Test("an MQTT 5 client is refused")
    func refusesVersion5() throws {
        let forwarder = try Forwarder(port: 0)
        var options = LoadOptions.brief(forwarder.address)
        options.target.version = .v5
        let error = #expect(throws: ScenarioError.self) {
            try withExtendedLifetime(forwarder) { try Throughput(.pair, options).run(RunMemory()) }
        }
        #expect(error?.description.contains("CONNECT refused") == true)
    }
}
